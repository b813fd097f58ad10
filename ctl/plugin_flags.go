// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/relay"
	"keelson.io/keelson/ctl/service"
)

// podFlags are the flags of one command that say where the members' Pods are.
type podFlags struct {
	env                 *cli.Env
	needs               *cli.Needs
	pods                []string
	kubeconfig, context string
	service             service.Route
	// objects has the flags of kubectl, which name the cluster of the objects.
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
	if needs.OnlyHistory {
		f.StringVar(&p.service.URL, cli.HistoryServerFlag, "", "Read from the history service at this `URL`, and send your Kubernetes credential there.")
		f.StringVar(&p.service.CAFile, cli.HistoryCAFlag, "", "CA bundle for verifying --history-server. Default: the system's CAs.")
	}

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
	p.service.Config = func() (*rest.Config, error) { return p.objects.Config(p.env.Warn) }
	if f.Changed(cli.HistoryServerFlag) || f.Changed(cli.HistoryCAFlag) {
		return p.useHistoryServer(f)
	}
	if !f.Changed(cli.PodFlag) {
		if err := p.checkUnused(f); err != nil {
			return err
		}
		if !p.env.IsPlugin {
			p.env.Connection.TakesPods = true
			return nil
		}
	}
	if f.Changed(clientcmd.FlagInsecure) {
		return errors.New("--insecure-skip-tls-verify only applies to a direct connection to a member. For kube-apiserver, " +
			"pass --certificate-authority, or set insecure-skip-tls-verify in the kubeconfig")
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

	p.pinCluster()
	host := p.objects.Other("pod-", p.kubeconfig, p.context)
	p.env.Connection.Relays = relay.NewPods(cmd.Context(), relay.Cluster{
		Config:    func() (*rest.Config, error) { return host.Config(p.env.Warn) },
		Pods:      pods,
		HasPrefix: f.Changed("prefix"),
		Waiting:   p.env.Waiting,
	}, p.env.Warn)
	if p.needs.OnlyHistory && !f.Changed(cli.PodFlag) { // named Pods may be of another store than the service reads
		p.env.HistoryService = &p.service
	}
	if p.env.IsPlugin {
		takeNamespace(p.needs.Namespace, p.objects)
	}
	return nil
}

// pinCluster sets the flags for the cluster, because the commands that the web page offers are run in another shell. An
// undo prints its commands into the user's own shell, so those have only the flags that the user has passed.
func (p *podFlags) pinCluster() {
	if p.needs.KubeAPIServer == nil {
		p.objects.Pin()
	}
}

// useHistoryServer makes the command read from the URL of --history-server, and from no other source.
func (p *podFlags) useHistoryServer(f *pflag.FlagSet) error {
	if !f.Changed(cli.HistoryServerFlag) {
		return errors.New("--history-ca-file only applies with --history-server. Pass the URL of the history service, or remove the flag")
	}
	p.service.URL = strings.TrimSpace(p.service.URL)
	if err := service.CheckURL(p.service.URL); err != nil {
		return err
	}
	otherSources := []string{settingsFlag, "user", "password", "snapshot", "data-dir", "etcd-wal"}
	for _, name := range slices.Concat(connect.DirectFlags, cli.PodFlags, otherSources) {
		if f.Changed(name) {
			return fmt.Errorf("--%s does not apply to the history service. Remove --%[1]s or --history-server", name)
		}
	}
	p.pinCluster()
	p.env.HistoryService = &p.service
	takeNamespace(p.needs.Namespace, p.objects)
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
	if given := p.objects.Given(); len(given) > 0 && p.needs.KubeAPIServer == nil && !p.env.IsPlugin {
		return fmt.Errorf(`--%s only applies with --pod. Add --pod, or run the command with "%s"`, given[0], cli.PluginCommand)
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
