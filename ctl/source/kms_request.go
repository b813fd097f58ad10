// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	kmsapi "k8s.io/kms/apis/v2"
)

// reason says why a plugin has given no data key, and what to do. It follows the word "because".
type reason string

func (r reason) Error() string { return string(r) }

// kmsSocket is where a plugin listens.
type kmsSocket struct {
	path    string // begins with @ for an abstract socket
	timeout time.Duration
}

// decrypt asks the plugin for a data key. Requests are rare, so each has its own connection. kube-apiserver's client
// is not used, because it reports every failure to connect as a timeout.
func (s kmsSocket) decrypt(ctx context.Context, request *kmsapi.DecryptRequest) (key []byte, timedOut bool, _ error) {
	deadline := time.Now().Add(s.timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", s.path)
	if err != nil {
		return nil, false, whyUnreachable(err)
	}
	defer func() { _ = conn.Close() }() // gRPC may have closed it
	client, err := grpc.NewClient("passthrough:///localhost",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return conn, nil }),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: s.timeout}))
	if err != nil {
		return nil, false, whyUnreachable(err)
	}
	defer func() { _ = client.Close() }() // the answer has arrived by then
	response, err := kmsapi.NewKeyManagementServiceClient(client).Decrypt(ctx, request)
	switch {
	case err == nil:
		return response.GetPlaintext(), false, nil
	case !time.Now().Before(deadline): // the plugin knows the deadline, and may report it in its own words
		return nil, true, reason(fmt.Sprintf("it did not answer within %s. Check the plugin's log and its connection to the KMS", s.timeout))
	}
	return nil, false, reason(fmt.Sprintf("the request failed with %.300q. "+
		"Check the plugin's log, and make sure that the plugin can still use this key", status.Convert(err).Message()))
}

func whyUnreachable(err error) reason {
	const start = "Start the plugin, or run the command on a control plane node where the plugin runs"
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "you have no permission to open its socket. Run the command as root"
	case errors.Is(err, fs.ErrNotExist):
		return "its socket does not exist. " + start
	}
	if dial := (*net.OpError)(nil); errors.As(err, &dial) { // its text repeats the path
		err = dial.Err
	}
	return reason(fmt.Sprintf("it can't be reached (%v). %s", err, start))
}
