// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/pflag"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// requestTimeout is above kube-apiserver's own limit, whose error says more.
const requestTimeout = "70s"

// The flags that name a cluster.
const (
	KubeconfigFlag = "kubeconfig"
	ContextFlag    = "context"
)

// kubectlAnnotation marks the flags that mean the same in kubectl.
const kubectlAnnotation = "kubectl"

// Flags name a cluster and an identity, as kubectl's flags do.
type Flags struct {
	kubeconfig *kubeconfig
	overrides  clientcmd.ConfigOverrides
	dryRun     dryRun

	set *pflag.FlagSet
	// prefix begins the names of the flags for the kubeconfig and the context.
	prefix string
}

// AddFlags adds the flags.
func (f *Flags) AddFlags(flags *pflag.FlagSet) {
	flags.VarPF(&f.dryRun, "dry-run", "", "Send the changes to kube-apiserver as a server-side dry run, which stores nothing.").NoOptDefVal = "server"
	f.AddKubeconfig(flags)
}

// AddKubeconfig is AddFlags for a command that changes nothing.
func (f *Flags) AddKubeconfig(flags *pflag.FlagSet) {
	names := clientcmd.RecommendedConfigOverrideFlags("")
	names.ClusterOverrideFlags.APIServer.ShortName = "s"
	names.Timeout.Default = requestTimeout
	// The commands have their own --namespace. --user, --password and --insecure-skip-tls-verify are etcdctl's, and
	// --username is of no use without a password.
	names.ContextOverrideFlags.Namespace.LongName = ""
	names.ContextOverrideFlags.AuthInfoName.LongName = ""
	names.AuthOverrideFlags.Username.LongName = ""
	names.AuthOverrideFlags.Password.LongName = ""
	names.ClusterOverrideFlags.InsecureSkipTLSVerify.LongName = ""

	f.kubeconfig = &kubeconfig{}
	f.set = pflag.NewFlagSet("", pflag.ContinueOnError)
	f.set.StringVar(&f.kubeconfig.path, KubeconfigFlag, "", "Path to the kubeconfig file. Defaults to kubectl's kubeconfig, "+
		"or else to the admin kubeconfig of kubeadm, k3s or RKE2.")
	clientcmd.BindOverrideFlags(&f.overrides, f.set, names)
	f.set.VisitAll(func(flag *pflag.Flag) {
		flag.Annotations = map[string][]string{kubectlAnnotation: {}}
		flags.AddFlag(flag)
	})
}

// IsFlag says whether a flag is one of kubectl's, and not a command's own flag with the same name.
func IsFlag(flag *pflag.Flag) bool { return flag.Annotations[kubectlAnnotation] != nil }

// Given returns the names of kubectl's flags that are set.
func (f *Flags) Given() (names []string) {
	f.set.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed {
			names = append(names, flag.Name)
		}
	})
	return names
}

// Pin sets the flags that were left out, so that they select the same cluster in any shell: the current context, and
// the kubeconfig if $KUBECONFIG names a single file. A broken kubeconfig is left for Config to report.
func (f *Flags) Pin() {
	content, err := f.kubeconfig.Load()
	if err != nil || clientcmdapi.IsConfigEmpty(content) {
		return
	}
	if context := f.context(content); context != "" {
		_ = f.set.Set(ContextFlag, context) // the flags take any text
	}
	if files := filepath.SplitList(os.Getenv(clientcmd.RecommendedConfigPathEnvVar)); len(files) == 1 {
		_ = f.set.Set(KubeconfigFlag, cmp.Or(f.kubeconfig.path, files[0]))
	}
}

// Other returns the cluster that another kubeconfig or another context selects. Either may be empty. The names of their
// flags begin with prefix.
//
// The remaining flags don't apply to another cluster, so that no token is sent to a server for which it was not meant.
func (f *Flags) Other(prefix, path, context string) *Flags {
	other := &Flags{kubeconfig: f.kubeconfig, prefix: prefix}
	other.overrides.CurrentContext = context
	other.overrides.Timeout = f.overrides.Timeout
	if path != "" && path != f.kubeconfig.path {
		other.kubeconfig = &kubeconfig{path: path}
	} else if context == f.overrides.CurrentContext || path+context == "" {
		return f
	}
	return other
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
