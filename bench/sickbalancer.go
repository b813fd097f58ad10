// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"
)

// readyTimeout is how long the balancer waits for /readyz.
const readyTimeout = 2 * time.Second

// startBalancer returns the address of a TCP load balancer. It gives each new connection to the first member that is
// ready. Like a Service of Kubernetes, it ends no connection.
func (c *sickCluster) startBalancer() (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	c.onClose(listener.Close)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go c.balance(client)
		}
	}()
	return listener.Addr().String(), nil
}

// balance serves one connection. Its client sees and counts the errors.
func (c *sickCluster) balance(client net.Conn) {
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	for _, m := range c.members {
		if !m.ready() {
			continue
		}
		if member, err := net.Dial("unix", m.client); err == nil {
			go pass(member, client)
			pass(client, member)
			return
		}
	}
	_ = client.Close()
}

func (m *sickMember) ready() bool {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", m.client) }
	client := http.Client{Timeout: readyTimeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := client.Get("http://localhost/readyz")
	return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
}
