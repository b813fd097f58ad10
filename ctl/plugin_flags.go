// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/relay"
)

// podFlags are the flags of one command that say where the members' Pods are.
type podFlags struct {
	env                 *cli.Env
	needs               *cli.Needs
	pods                []string
	kubeconfig, context string
	// objects has --kubeconfig and --context, which name the cluster of the objects.
	objects *kube.Flags
}

// addPodFlags adds the flags, and has them applied before the command checks its own.
func addPodFlags(cmd *cobra.Command, env *cli.Env) {
	f := cmd.Flags()
	needs := env.Needs(cmd)
	p := &podFlags{env: env, needs: needs, objects: needs.KubeAPIServer}
	if p.objects == nil {
		p.objects = &kube.Flags{}
		p.objects.AddKubeconfig(f)
	}
	usage := "Connect through kube-apiserver to the members in these Pods, each given as `NAMESPACE/NAME`."
	if env.IsPlugin {
		usage = "Pods of the members, each given as `NAMESPACE/NAME`. Default: the Pods of kubeadm."
	}
	f.StringSliceVar(&p.pods, cli.PodFlag, nil, usage)
	f.StringVar(&p.context, cli.PodContextFlag, "", "Context of the cluster in which the Pods run, if it is not the cluster of the objects.")
	f.StringVar(&p.kubeconfig, cli.PodKubeconfigFlag, "", "Kubeconfig of the cluster in which the Pods run, if it is not the cluster of the objects.")

	check, prepare := cmd.PreRunE, cmd.PreRun
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := p.apply(cmd); err != nil {
			return err
		}
		if prepare != nil {
			prepare(cmd, args)
		}
		if check != nil {
			return check(cmd, args)
		}
		return nil
	}
}

// apply makes the command connect through the Pods, if it is to.
func (p *podFlags) apply(cmd *cobra.Command) error {
	f := cmd.Flags()
	if !f.Changed(cli.PodFlag) {
		if err := p.checkUnused(f); err != nil {
			return err
		}
		if !p.env.IsPlugin {
			p.env.Connection.TakesPods = true
			return nil
		}
	}
	for _, name := range slices.Concat(connect.DirectFlags, []string{settingsFlag}) {
		if f.Changed(name) {
			return fmt.Errorf("--%s does not apply to a connection through kube-apiserver, which uses the Pod's own address and "+
				"certificates. Remove --%[1]s, or connect directly by running keelsonctl without --pod", name)
		}
	}
	pods := slices.DeleteFunc(slices.Clone(p.pods), func(pod string) bool { return strings.TrimSpace(pod) == "" })
	if f.Changed(cli.PodFlag) && len(pods) == 0 { // a variable of the shell may be unset
		return errors.New("--pod is empty. Pass a Pod as NAMESPACE/NAME, or omit the flag")
	}

	// The printed commands repeat these flags. They may be run in another shell, whose current cluster is another one.
	p.objects.Pin(f)
	host := kube.Flags{Kubeconfig: p.kubeconfig, Context: p.context}
	if p.kubeconfig == "" { // the context of one file says nothing about another file
		host = kube.Flags{Kubeconfig: p.objects.Kubeconfig, Context: cmp.Or(p.context, p.objects.Context)}
	}
	// A running ui must not follow "kubectl config use-context".
	config := sync.OnceValues(func() (*rest.Config, error) { return host.Config(p.env.Warn) })
	p.env.Connection.Relays = relay.NewPods(cmd.Context(), relay.Cluster{Config: config, Pods: pods}, p.env.Warn)
	if p.env.IsPlugin {
		takeNamespace(p.needs.Namespace, p.objects)
	}
	return nil
}

// checkUnused rejects the flags that need --pod. Without --pod, the command would read another datastore than its user
// expects: that of this machine, or that of the management cluster itself.
func (p *podFlags) checkUnused(f *pflag.FlagSet) error {
	for _, name := range []string{cli.PodContextFlag, cli.PodKubeconfigFlag} {
		if f.Changed(name) {
			return fmt.Errorf("--%s only applies with --pod. Pass the members' Pods with --pod NAMESPACE/NAME", name)
		}
	}
	for _, name := range []string{kube.KubeconfigFlag, kube.ContextFlag} {
		if f.Changed(name) && p.needs.KubeAPIServer == nil && !p.env.IsPlugin {
			return fmt.Errorf(`--%s only applies with --pod. Add --pod, or run the command with "%s"`, name, cli.PluginCommand)
		}
	}
	return nil
}

// takeNamespace replaces the default of --namespace by the namespace of the context, as kubectl does. A command that
// covers all namespaces by default keeps doing so.
func takeNamespace(flag *pflag.Flag, cluster *kube.Flags) {
	if flag == nil || flag.Changed || flag.DefValue == "" {
		return
	}
	// The connection reports a broken kubeconfig, and a command that reads only files does not need one.
	if namespace, err := cluster.Namespace(); err == nil {
		_ = flag.Value.Set(namespace) // the flag takes any text
	}
}
