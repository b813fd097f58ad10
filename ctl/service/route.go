// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package service

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/pemfile"
	"keelson.io/keelson/registry"
)

// Guide is the manual's page about the service.
const Guide = "docs/history-service.md"

// pingAfter is the silence after which a connection is checked.
const pingAfter = 15 * time.Second

// maxStatusBytes is many times the size of an error.
const maxStatusBytes = 16 << 10

// Route is the way of one command to the service. Nothing is contacted before Open.
type Route struct {
	// Config returns how the user reaches kube-apiserver.
	Config func() (*rest.Config, error)
	// URL and CAFile are the values of --history-server and --history-ca-file. Without a URL, the Route leads to the
	// Pod.
	URL, CAFile string

	client  *http.Client
	command string

	mu       sync.Mutex
	received map[registry.Resource]bool
}

// Name says where the Route leads.
func (r *Route) Name() string {
	if r.URL == "" {
		return "the history service in the Pod " + metav1.NamespaceSystem + "/" + podName
	}
	return "the history service at " + r.URL
}

// CheckURL returns an error unless a credential can safely be sent to the value of --history-server.
func CheckURL(text string) error {
	parsed, err := url.Parse(text)
	if err != nil || parsed.Scheme != "https" || parsed.Host == "" || parsed.User != nil {
		return errors.New("--history-server must be an https URL without a user, because your Kubernetes credential is sent there. " +
			"Pass a URL such as https://history.example.com")
	}
	return nil
}

var errImpersonation = errors.New("it does not support impersonation, and would answer for your real identity. " +
	"Remove --as, or the setting \"as\" in the kubeconfig")

// connect makes the client.
func (r *Route) connect() error {
	config, err := r.Config()
	if err != nil {
		return err
	}
	as := config.Impersonate
	if as.UserName != "" || as.UID != "" || len(as.Groups) > 0 || len(as.Extra) > 0 {
		return errImpersonation
	}
	credentials, err := config.TransportConfig()
	if err != nil {
		return err
	}
	own, err := transport.TLSConfigFor(credentials)
	if err != nil {
		return err
	}
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if own != nil {
		secure.GetClientCertificate = own.GetClientCertificate
	}
	if r.CAFile != "" {
		if secure.RootCAs, err = pemfile.ReadPool(r.CAFile); err != nil {
			return fmt.Errorf("can't load --history-ca-file: %w", err)
		}
	}
	base := &http.Transport{ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter}}
	if r.URL == "" {
		base.DialTLSContext = (&tunnel{config: config, secure: secure}).dial
	} else {
		base.TLSClientConfig = secure
		base.Proxy = http.ProxyFromEnvironment
	}
	withCredentials, err := transport.HTTPWrappersForConfig(credentials, base)
	if err != nil {
		return err
	}
	r.command = rand.Text()
	r.received = map[registry.Resource]bool{}
	r.client = &http.Client{
		Transport:     withCredentials,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return nil
}

// post sends a request, and returns the body of the answers.
func (r *Route) post(ctx context.Context, request Request) (io.ReadCloser, error) {
	request.Command = r.command
	body, err := Encoding.Marshal(request)
	if err != nil {
		return nil, err
	}
	address := "https://" + TunnelHost
	if r.URL != "" {
		address = strings.TrimSuffix(r.URL, "/")
	}
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, address+Path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := r.client.Do(call)
	if err != nil {
		return nil, r.explain(err)
	}
	if response.StatusCode != http.StatusOK {
		defer func() { _ = response.Body.Close() }() // it was only read
		return nil, failureOf(response)
	}
	return response.Body, nil
}

// explain returns the error of a request that has got no response.
func (r *Route) explain(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case r.URL == "": // the tunnel has given its own advice
		return err
	case isUntrusted:
		return fmt.Errorf("%w. Check the host name, and pass the CA of the service's certificate with --history-ca-file", err)
	}
	return fmt.Errorf("%w. Check the URL in --history-server, and that the service is running", err)
}

// failureOf returns the error in a response that has no answers.
func failureOf(response *http.Response) *Failure {
	var status metav1.Status
	_ = json.NewDecoder(io.LimitReader(response.Body, maxStatusBytes)).Decode(&status) // a proxy may have answered
	failure := &Failure{Code: response.StatusCode, Message: status.Message}
	switch {
	case status.Kind != "Status":
		failure.Code = http.StatusBadGateway
		failure.Message = fmt.Sprintf("another server has answered with %q. Check the address of the service", response.Status)
	case failure.Code == http.StatusUnauthorized:
		failure.Message = "kube-apiserver does not know your credential. If kubectl works with it, then a proxy such as " +
			"Rancher's has issued it. Use a kubeconfig whose token or certificate kube-apiserver itself accepts"
	}
	return failure
}

// call sends a request, and passes the versions of the answer to fn.
func (r *Route) call(ctx context.Context, request Request, fn func(versions.Version) error) (End, error) {
	body, err := r.post(ctx, request)
	if err != nil {
		return End{}, err
	}
	defer func() { _ = body.Close() }() // it was only read
	answers := answerDecoding.NewDecoder(body)
	for {
		var a Answer
		if err := answers.Decode(&a); err != nil {
			return End{}, fmt.Errorf("the answer of the history service broke off: %w. Retry the command", err)
		}
		switch {
		case a.End != nil && a.End.Failure != nil:
			return End{}, a.End.Failure
		case a.End != nil:
			return *a.End, nil
		case a.Version != nil && fn != nil:
			if err := fn(*a.Version); err != nil {
				return End{}, err
			}
		}
	}
}
