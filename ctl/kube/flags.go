// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	_ "k8s.io/client-go/plugin/pkg/client/auth" // kubectl's providers: oidc, and the advice for gcp and azure
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// requestTimeout is above kube-apiserver's own limit, whose error says more.
const requestTimeout = 70 * time.Second

// The flags that name a cluster.
const (
	KubeconfigFlag = "kubeconfig"
	ContextFlag    = "context"
)

// Flags name a cluster as kubectl's flags do.
type Flags struct {
	Kubeconfig, Context string
	dryRun              dryRun
}

// AddFlags adds the flags.
func (f *Flags) AddFlags(flags *pflag.FlagSet) {
	flags.VarPF(&f.dryRun, "dry-run", "", "Send the changes to kube-apiserver as a server-side dry run, which stores nothing.").NoOptDefVal = "server"
	f.AddKubeconfig(flags)
}

// AddKubeconfig is AddFlags for a command that changes nothing.
func (f *Flags) AddKubeconfig(flags *pflag.FlagSet) {
	flags.StringVar(&f.Kubeconfig, KubeconfigFlag, "", "Path to the kubeconfig file. Defaults to kubectl's kubeconfig, "+
		"or else to the admin kubeconfig of kubeadm, k3s or RKE2.")
	flags.StringVar(&f.Context, ContextFlag, "", "Name of the kubeconfig context to use.")
}

// DryRun says whether --dry-run is given.
func (f *Flags) DryRun() bool { return bool(f.dryRun) }

// dryRun takes kubectl's values, and those of a switch.
type dryRun bool

// String implements pflag.Value.
func (d *dryRun) String() string { return strconv.FormatBool(bool(*d)) }

// Type implements pflag.Value.
func (d *dryRun) Type() string { return "bool" }

// Set implements pflag.Value.
func (d *dryRun) Set(text string) error {
	switch text {
	case "server", "true":
		*d = true
	case "none", "false":
		*d = false
	default:
		return errors.New("only a server-side dry run is supported. Pass --dry-run without a value, " +
			"or omit both --dry-run and --apply to preview without contacting kube-apiserver")
	}
	return nil
}

func (f *Flags) load() clientcmd.ClientConfig {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = f.Kubeconfig
	rules.MigrationRules = nil
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: f.Context})
}

// Pin sets the flags that were left out, so that they select the same cluster in any shell: the current context, and
// the kubeconfig if $KUBECONFIG names a single file. A broken kubeconfig is left for Config to report.
func (f *Flags) Pin(flags *pflag.FlagSet) {
	raw, err := f.load().RawConfig()
	if err != nil || raw.CurrentContext+f.Context == "" {
		return
	}
	_ = flags.Set(ContextFlag, cmp.Or(f.Context, raw.CurrentContext)) // the flags take any text
	if files := filepath.SplitList(os.Getenv(clientcmd.RecommendedConfigPathEnvVar)); len(files) == 1 {
		_ = flags.Set(KubeconfigFlag, cmp.Or(f.Kubeconfig, files[0]))
	}
}

// Namespace returns the namespace that kubectl would take without -n.
func (f *Flags) Namespace() (string, error) {
	namespace, _, err := f.load().Namespace()
	if clientcmd.IsEmptyConfig(err) {
		return metav1.NamespaceDefault, nil
	}
	return namespace, err
}

// onNodes are the kubeconfigs of an administrator that kubeadm, k3s and RKE2 write.
var onNodes = []string{"/etc/kubernetes/admin.conf", "/etc/rancher/k3s/k3s.yaml", "/etc/rancher/rke2/rke2.yaml"}

// findOnNode sets --kubeconfig if the user has named none, and this machine has exactly one of onNodes.
func (f *Flags) findOnNode() bool {
	found := slices.DeleteFunc(slices.Clone(onNodes), func(path string) bool {
		_, err := os.Stat(path)
		return err != nil
	})
	if f.Kubeconfig != "" || os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != "" || len(found) != 1 {
		return false
	}
	f.Kubeconfig = found[0]
	return true
}

// Config returns how the server is reached. It passes the warnings of the server to warn. In a Pod without a
// kubeconfig, it is that of the Pod's ServiceAccount.
func (f *Flags) Config(warn func(string)) (*rest.Config, error) {
	config, err := f.load().ClientConfig()
	if clientcmd.IsEmptyConfig(err) && f.findOnNode() {
		warn("using " + f.Kubeconfig + ", because no other kubeconfig was found")
		config, err = f.load().ClientConfig()
	}
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("no kubeconfig was found. Pass one with --kubeconfig, " +
			"such as /etc/kubernetes/admin.conf on kubeadm or /etc/rancher/k3s/k3s.yaml on k3s")
	} else if err != nil {
		return nil, fmt.Errorf("can't load the kubeconfig: %w", err)
	}
	config.UserAgent = "keelsonctl"
	config.Timeout = requestTimeout
	config.WarningHandler = &warnings{warn: warn}
	config.QPS = -1 // the caller bounds the requests in flight, and the server has its own fairness
	return config, nil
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
