// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/klog/v2"
	"k8s.io/streaming/pkg/httpstream"

	"keelson.io/keelson/internal/pemfile"
)

// These names are those of manifests/history. All are in kube-system, where users can't create objects.
const (
	podName = "keelson-history-0"
	podPort = "8443"
	// ConfigMap has the service's certificate under CertificateKey.
	ConfigMap      = "keelson-history"
	CertificateKey = "ca.crt"
	// TunnelHost is the name in that certificate. The plugin never looks that name up.
	TunnelHost = "keelson-history.invalid"
)

// ErrNotInstalled also covers a refusal, because the manifest itself lets all users read the ConfigMap.
var ErrNotInstalled = errors.New("it is not installed. An administrator can install it as " + Guide + " describes")

const checkPod = "Retry, or ask an administrator to check the Pod and its log"

// tunnel connects to the service's Pod through kube-apiserver.
type tunnel struct {
	config *rest.Config
	secure *tls.Config // has the user's certificate
}

// dial reads the certificate for each connection, because the service makes a new one at each start.
func (t *tunnel) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	client, err := coreclient.NewForConfig(t.config)
	if err != nil {
		return nil, err
	}
	secure := t.secure.Clone()
	secure.ServerName = TunnelHost
	secure.NextProtos = []string{"h2"}
	if secure.RootCAs, err = publishedCertificate(ctx, client); err != nil {
		return nil, err
	}
	plain, err := t.forward(client)
	if err != nil {
		return nil, fmt.Errorf("pods/portforward has failed: %w. %s", err, checkPod)
	}
	conn := tls.Client(plain, secure)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close() // nothing was sent
		return nil, explainHandshake(err)
	}
	return conn, nil
}

func explainHandshake(err error) error {
	if _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err); isUntrusted {
		return fmt.Errorf("the Pod has not shown the certificate of the ConfigMap %s, so no credential was sent: %w. %s", ConfigMap, err, checkPod)
	}
	return fmt.Errorf("it does not answer (%w). %s", err, checkPod)
}

func publishedCertificate(ctx context.Context, client coreclient.CoreV1Interface) (*x509.CertPool, error) {
	published, err := client.ConfigMaps(metav1.NamespaceSystem).Get(ctx, ConfigMap, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err), apierrors.IsForbidden(err):
		return nil, ErrNotInstalled
	case err != nil:
		return nil, fmt.Errorf("can't ask kube-apiserver for its certificate: %w", err)
	}
	pool, err := pemfile.Pool([]byte(published.Data[CertificateKey]))
	if err != nil {
		return nil, fmt.Errorf("it has not written its certificate to the ConfigMap %s yet. %s", ConfigMap, checkPod)
	}
	return pool, nil
}

// forward connects as "kubectl port-forward" does: with a WebSocket, and with SPDY if the server or a proxy rejects
// that.
func (t *tunnel) forward(client coreclient.CoreV1Interface) (net.Conn, error) {
	url := client.RESTClient().Post().Namespace(metav1.NamespaceSystem).Resource("pods").Name(podName).
		SubResource("portforward").Timeout(0).URL()
	// client-go would log each broken connection to the user's terminal.
	websocket, err := portforward.NewSPDYOverWebsocketDialerForStreamingWithLogger(klog.Logger{}, url, t.config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(t.config)
	if err != nil {
		return nil, err
	}
	direct := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	dialer := portforward.NewFallbackDialerForStreaming(websocket, direct, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	})
	streams, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
	if err != nil {
		return nil, err
	}
	data, err := openPort(streams)
	if err != nil {
		return nil, errors.Join(err, streams.Close())
	}
	// TLS needs the deadlines of a net.Conn, which a stream lacks. The end of either direction ends both.
	conn, inner := net.Pipe()
	pass := func(to io.Writer, from io.Reader) {
		_, _ = io.Copy(to, from)
		_ = inner.Close()
		_ = streams.Close()
	}
	go pass(inner, data)
	go pass(data, inner)
	return conn, nil
}

// openPort opens the two streams that the kubelet expects for a connection, and returns the one for the data.
func openPort(streams httpstream.Connection) (httpstream.Stream, error) {
	headers := http.Header{}
	headers.Set(corev1.PortHeader, podPort)
	headers.Set(corev1.PortForwardRequestIDHeader, "0")
	headers.Set(corev1.StreamType, corev1.StreamTypeError)
	failures, err := streams.CreateStream(headers)
	if err != nil {
		return nil, err
	}
	go func() { _, _ = io.Copy(io.Discard, failures) }() // a stream that nobody reads would hold up the other one
	headers = headers.Clone()
	headers.Set(corev1.StreamType, corev1.StreamTypeData)
	return streams.CreateStream(headers)
}
