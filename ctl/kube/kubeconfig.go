// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// kubeconfig is kubectl's loader, but it reads the files only once. A file may be a pipe, and a running command must
// not follow "kubectl config use-context".
type kubeconfig struct {
	path string // empty for kubectl's default

	*clientcmd.ClientConfigLoadingRules // set by Load
	once                                sync.Once
	content                             *clientcmdapi.Config
	err                                 error
}

// Load implements clientcmd.ClientConfigLoader.
func (k *kubeconfig) Load() (*clientcmdapi.Config, error) {
	k.once.Do(func() {
		k.ClientConfigLoadingRules = clientcmd.NewDefaultClientConfigLoadingRules()
		k.ExplicitPath = k.path
		k.MigrationRules = nil
		k.content, k.err = k.ClientConfigLoadingRules.Load()
	})
	return k.content, k.err
}

// onNodes are the kubeconfigs of an administrator that kubeadm, k3s and RKE2 write.
var onNodes = []string{"/etc/kubernetes/admin.conf", "/etc/rancher/k3s/k3s.yaml", "/etc/rancher/rke2/rke2.yaml"}

// findOnNode switches to the node's kubeconfig if the user has no kubeconfig, and exactly one file of onNodes exists.
func (f *Flags) findOnNode() bool {
	content, err := f.kubeconfig.Load()
	isNamed := f.kubeconfig.path != "" || os.Getenv(clientcmd.RecommendedConfigPathEnvVar) != ""
	if err != nil || isNamed || !clientcmdapi.IsConfigEmpty(content) {
		return false
	}
	found := slices.DeleteFunc(slices.Clone(onNodes), func(path string) bool {
		_, err := os.Stat(path)
		return err != nil
	})
	if len(found) != 1 {
		return false
	}
	_ = f.set.Set(KubeconfigFlag, found[0]) // for the printed commands, because kubectl would not find it
	f.kubeconfig = &kubeconfig{path: found[0]}
	return true
}

// context returns the name of the selected context, which may be empty.
func (f *Flags) context(content *clientcmdapi.Config) string {
	return cmp.Or(f.overrides.CurrentContext, content.CurrentContext)
}

// explain returns what is missing if the flags select no cluster. client-go has one error for a missing file, a missing
// context and a missing cluster.
func (f *Flags) explain(err error) error {
	content, loadErr := f.kubeconfig.Load()
	if loadErr != nil {
		return fmt.Errorf("can't load the kubeconfig: %w", loadErr)
	}
	name := f.context(content)
	choose := fmt.Sprintf("Pass one of its contexts with --%s%s: %s",
		f.prefix, ContextFlag, strings.Join(slices.Sorted(maps.Keys(content.Contexts)), ", "))
	lacksCluster := clientcmd.IsEmptyConfig(err)
	switch isEmpty := clientcmdapi.IsConfigEmpty(content); {
	case !lacksCluster && (name == "" || content.Contexts[name] != nil):
		return fmt.Errorf("can't use the kubeconfig: %w", err)
	case isEmpty && f.kubeconfig.path != "":
		return fmt.Errorf("the kubeconfig %s is empty. Pass another file with --%s%s", f.kubeconfig.path, f.prefix, KubeconfigFlag)
	case isEmpty:
		return errors.New("no kubeconfig was found. Pass one with --kubeconfig, " +
			"such as /etc/kubernetes/admin.conf on kubeadm or /etc/rancher/k3s/k3s.yaml on k3s")
	case len(content.Contexts) == 0:
		return errors.New(`the kubeconfig has no contexts. Add one with "kubectl config set-context"`)
	case name == "":
		return errors.New("the kubeconfig has no current context. " + choose)
	case content.Contexts[name] == nil:
		return fmt.Errorf("the context %q does not exist in the kubeconfig. %s", name, choose)
	}
	return fmt.Errorf("the context %q refers to the cluster %q, which the kubeconfig does not define. %s",
		name, content.Contexts[name].Cluster, choose)
}
