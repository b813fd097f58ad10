// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package connect

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Explain returns the error of a request with what it was about, and with what to do.
func (c *Connection) Explain(about string, err error) error {
	text := Reason(err)
	if do := c.advice(text); do != "" {
		text += ". " + strings.ToUpper(do[:1]) + do[1:]
	}
	return fmt.Errorf("%s: %s", about, text)
}

// The reason of a request whose time was over, and what to do. Without a majority, servers can't finish most requests.
const (
	late          = "no answer in time"
	CheckMajority = "check that the address is correct, and that a majority of the members is running"
)

// CheckRuns is the advice if nothing listens at an address.
const CheckRuns = "check that the server is running, and that the address is correct"

// Reason returns the text of a request's error without the layers and the address around it.
func Reason(err error) string {
	if errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded {
		return late
	}
	text := err.Error()
	for _, layer := range []string{
		"desc = ", "Error while dialing: ", "authentication handshake failed: ", "error reading server preface: ", ": connect: ", ": write: ",
	} {
		if i := strings.LastIndex(text, layer); i >= 0 {
			text = strings.Trim(text[i+len(layer):], `"`)
		}
	}
	return text
}

// advice says in a clause what to do about the reason of an error, or nothing if the reason says it. gRPC gives errors
// as text.
func (c *Connection) advice(reason string) string {
	is := func(parts ...string) bool {
		for _, part := range parts {
			if strings.Contains(reason, part) {
				return true
			}
		}
		return false
	}
	// The server closes the connection, and gRPC sees the reason only if it reads before it writes.
	closed := reason == "EOF" || is("broken pipe", "connection reset")
	switch {
	case reason == late:
		return CheckMajority
	case is("user name is empty"):
		return "authentication is enabled, so pass a user with --user"
	case is("invalid user ID or password"):
		return "check the user name in --user, and the password"
	case c.Relays != nil: // the advice below is about flags that don't apply
		return ""
	case is("connection refused") && c.TakesPods:
		return CheckRuns + ". If the member runs in a Pod, you can reach it through kube-apiserver with --pod NAMESPACE/NAME"
	case is("connection refused", "no such host", "no route to host", "network is unreachable"):
		return CheckRuns
	case is("signed by unknown authority"):
		return "pass the CA that signed the server's certificate with --cacert"
	case is("x509: cannot validate", "x509: certificate is"):
		return "use an address that the server's certificate lists, or issue a new certificate for this address"
	case is("certificate has expired"):
		return "check the clocks of both machines, and renew the server's certificate"
	case is("first record does not look like a TLS handshake"):
		return "the server does not use TLS, so use http:// and leave out the TLS flags"
	case is("certificate required") || closed && c.secure() && c.TLS.CertFile == "":
		return "the server requires a client certificate, so pass --cert and --key"
	case is("remote error: tls") || closed && c.secure():
		return "the server rejects the client certificate in --cert"
	case closed:
		return "the server may require TLS. If so, use https://, and pass --cacert, --cert and --key"
	case is("HTTP/1.1 header"):
		return "this port does not serve the gRPC API. Use the member's client port, which is 2379 by default"
	}
	return ""
}
