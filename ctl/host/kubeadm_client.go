// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/ctl/settings"
)

const (
	adminConf     = "/etc/kubernetes/admin.conf"
	apiServerFile = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	// EditKubeadmConfig changes the ConfigMap by hand.
	EditKubeadmConfig = "kubectl --kubeconfig " + adminConf + " -n kube-system edit configmap kubeadm-config"
)

// KubeadmManages says whether a member has the static Pod that kubeadm writes, on a node of the control plane.
func KubeadmManages(m *settings.Member) bool {
	_, err := os.Stat(settings.Locate(apiServerFile))
	return err == nil && m.IsPod() && m.Annotation("kubeadm.kubernetes.io/etcd.advertise-client-urls") != ""
}

// ReadKubeadmConfig reads the ConfigMap.
func ReadKubeadmConfig(ctx context.Context) (*KubeadmConfig, error) {
	server, err := clientcmd.BuildConfigFromFlags("", adminConf)
	if err != nil {
		return nil, err
	}
	client, err := dynamic.NewForConfig(server)
	if err != nil {
		return nil, err
	}
	configMaps := client.Resource(corev1.SchemeGroupVersion.WithResource("configmaps")).Namespace(metav1.NamespaceSystem)
	object, err := configMaps.Get(ctx, "kubeadm-config", metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	c := &KubeadmConfig{configMaps: configMaps, object: object}
	return c, c.decode()
}

// Save writes the ConfigMap, unless somebody has changed it since Read.
func (c *KubeadmConfig) Save(ctx context.Context) error {
	if err := c.encode(); err != nil {
		return err
	}
	_, err := c.configMaps.Update(ctx, c.object, metav1.UpdateOptions{FieldManager: "keelsonctl"})
	return err
}

// EtcdImage is Image, and asks this node's kubeadm if the ConfigMap leaves the choice to it.
func (c *KubeadmConfig) EtcdImage(ctx context.Context) (Image, error) {
	image := c.Image()
	if image.Tag != "" {
		return ParseImage(image.String())
	}
	// With a version, kubeadm asks no server.
	out, err := exec.CommandContext(ctx, "kubeadm", "config", "images", "list", "--image-repository="+image.Repository,
		"--kubernetes-version="+textOf(c.cluster["kubernetesVersion"])).Output()
	if err != nil {
		return Image{}, err
	}
	for name := range strings.FieldsSeq(string(out)) {
		if strings.Contains(name, "/etcd:") {
			return ParseImage(name)
		}
	}
	return Image{}, errors.New("'kubeadm config images list' shows no etcd image")
}
