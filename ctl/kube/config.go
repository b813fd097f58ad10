// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	_ "k8s.io/client-go/plugin/pkg/client/auth" // kubectl's providers: oidc, and the advice for gcp and azure
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// slowLogin is the time after which the user is told what the command is waiting for.
const slowLogin = time.Second

func (f *Flags) load() clientcmd.ClientConfig {
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(f.kubeconfig, &f.overrides)
}

// Namespace returns the namespace that kubectl would take without -n.
func (f *Flags) Namespace() (string, error) {
	namespace, _, err := f.load().Namespace()
	switch {
	case clientcmd.IsEmptyConfig(err):
		return metav1.NamespaceDefault, nil
	case err != nil:
		return "", f.explain(err)
	}
	return namespace, nil
}

// Config returns how the server is reached, once the user has logged in. It passes the warnings of the server to warn.
// In a Pod without a kubeconfig, it is that of the Pod's ServiceAccount.
func (f *Flags) Config(warn func(string)) (*rest.Config, error) {
	config, err := f.load().ClientConfig()
	if clientcmd.IsEmptyConfig(err) && f.findOnNode() {
		warn("using " + f.kubeconfig.path + ", because no other kubeconfig was found")
		config, err = f.load().ClientConfig()
	}
	if err != nil {
		return nil, f.explain(err)
	}
	// For a ServiceAccount, client-go ignores --request-timeout and --as.
	if config.Timeout, err = clientcmd.ParseTimeout(f.overrides.Timeout); err != nil {
		return nil, err
	}
	if as := f.overrides.AuthInfo; config.Impersonate.UserName == "" {
		config.Impersonate = rest.ImpersonationConfig{UserName: as.Impersonate, UID: as.ImpersonateUID, Groups: as.ImpersonateGroups}
	}
	config.UserAgent = "keelsonctl"
	config.WarningHandler = &warnings{warn: warn}
	config.QPS = -1 // the caller bounds the requests in flight, and the server has its own fairness
	return config, logIn(config, warn)
}

// logIn runs the kubeconfig's credential plugin, unless client-go has valid credentials from it. A login in a browser
// may take minutes, which must not count towards the time limit of a request.
func logIn(config *rest.Config, warn func(string)) error {
	if config.ExecProvider == nil {
		return nil
	}
	// client-go only runs the plugin for a request, so we pass client-go a request that is never sent.
	transport, err := rest.HTTPWrappersForConfig(config, unsent{})
	if err != nil {
		return fmt.Errorf("can't use the kubeconfig: %w", err)
	}
	program := config.ExecProvider.Command
	defer time.AfterFunc(slowLogin, func() { warn("still waiting for the login with " + program) }).Stop()
	if _, err := transport.RoundTrip(&http.Request{Header: http.Header{}}); err != nil {
		return fmt.Errorf("can't log in with %s: %w. Check that kubectl works with this kubeconfig", program, err)
	}
	return nil
}

// unsent answers each request itself.
type unsent struct{}

// RoundTrip implements http.RoundTripper.
func (unsent) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// Connect returns a client with the Config. It sends no request.
func (f *Flags) Connect(warn func(string)) (*Client, error) {
	config, err := f.Config(warn)
	if err != nil {
		return nil, err
	}
	client, err := rest.UnversionedRESTClientFor(dynamic.ConfigFor(config))
	if err != nil {
		return nil, fmt.Errorf("can't load the kubeconfig: %w", err)
	}
	c := &Client{Server: config.Host, rest: client, objects: dynamic.New(client), discovery: &discovery{groups: map[string]group{}}}
	if f.dryRun {
		c = c.ForDryRun()
	}
	return c, nil
}
