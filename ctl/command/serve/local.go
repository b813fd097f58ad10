// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/fsutil"
)

// localAuth admits the administrator who has started the command. The token keeps other users of the machine out.
type localAuth struct {
	token string
	dir   *fsutil.Scratch // has the kubeconfig
}

// openLocal gives a server a localAuth, and prints how it is reached.
func (c *command) openLocal(_ context.Context, s *server, address *net.TCPAddr, first instant) (*tls.Config, error) {
	certificate, key, err := cert.GenerateSelfSignedCertKey("localhost", []net.IP{address.IP}, nil)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, err
	}
	auth := &localAuth{token: rand.Text()}
	if auth.dir, err = fsutil.NewScratch(c.SourceFlags.TempDir); err != nil {
		return nil, fmt.Errorf("can't create a directory for the kubeconfig: %w. Pass a writable directory with --temp-dir", err)
	}
	const name = "keelson-past"
	url := "https://" + address.String()
	path, err := filepath.Abs(filepath.Join(auth.dir.Dir(), "kubeconfig"))
	if err == nil {
		err = clientcmd.WriteToFile(clientcmdapi.Config{
			Clusters:       map[string]*clientcmdapi.Cluster{name: {Server: url, CertificateAuthorityData: certificate}},
			AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: {Token: auth.token}},
			Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}},
			CurrentContext: name,
		}, path)
	}
	if err == nil {
		_, _ = fmt.Fprintf(c.Err, "Serving %s until you press Ctrl-C. For another point in time, use: kubectl --server %s/at/TIME\n"+
			"Run this line in another shell, and then start kubectl or k9s there:\n", s.describe(first), url)
		_, err = fmt.Fprintf(c.Out, "export KUBECONFIG=%s\n", cmdline.Quote(path))
	}
	if err != nil {
		return nil, errors.Join(err, auth.dir.Remove())
	}
	s.auth = auth
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}

func (l *localAuth) authenticate(r *http.Request) (user.Info, error) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+l.token)) != 1 {
		return nil, apierrors.NewUnauthorized("the token is missing or wrong. Use the kubeconfig that \"serve\" printed, which " +
			"changes at each start")
	}
	return &user.DefaultInfo{Name: "administrator"}, nil
}

func (l *localAuth) authorize(context.Context, authorizer.AttributesRecord) error { return nil }

func (l *localAuth) allowedNamespaces(context.Context, user.Info, string) (uids, error) {
	return nil, nil
}

// close removes the kubeconfig. If that fails, the next command deletes it, and its token opens nothing.
func (l *localAuth) close() { _ = l.dir.Remove() }
