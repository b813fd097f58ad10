// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"context"
	"os/exec"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"
)

// servePast runs the container of our Deployment with the files of its volumes, and reads the past through it. It has
// the administrator's kubeconfig in the place of its ServiceAccount, and the certificate of kube-apiserver.
func (f *fixture) servePast(n *node) {
	f.t.Helper()
	var deployment appsv1.Deployment
	for document := range strings.SplitSeq(f.manifest("serve/serve.yaml"), "\n---\n") {
		if !strings.Contains(document, "kind: Deployment") {
			continue
		}
		if err := yaml.UnmarshalStrict([]byte(document), &deployment); err != nil {
			f.t.Fatal(err)
		}
	}
	pod := deployment.Spec.Template.Spec
	container, here := pod.Containers[0], []string{"$(NODE)", n.address, "/tls/tls", pkiPath + "apiserver"}
	for _, mount := range container.VolumeMounts {
		for _, volume := range pod.Volumes {
			if volume.Name == mount.Name && volume.HostPath != nil {
				here = append(here, mount.MountPath, volume.HostPath.Path)
			}
		}
	}
	var output strings.Builder
	cmd := &exec.Cmd{Path: program(container), Env: []string{"KUBECONFIG=/etc/kubernetes/admin.conf"}, Stdout: &output, Stderr: &output}
	for _, arg := range container.Command {
		cmd.Args = append(cmd.Args, strings.NewReplacer(here...).Replace(arg))
	}
	if err := n.start(cmd); err != nil {
		f.t.Fatal(err)
	}
	err := readPast(f.t.Context(), n)
	_ = cmd.Process.Kill() // it may have failed
	_ = cmd.Wait()
	if err != nil {
		f.t.Errorf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, output.String())
	}
}

// readPast reads a namespace with the administrator's certificate.
func readPast(ctx context.Context, n *node) error {
	config, err := clientcmd.BuildConfigFromFlags("https://"+n.address+":8443/at/now", n.path("/etc/kubernetes/admin.conf"))
	if err != nil {
		return err
	}
	config.Dial = n.dial
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	_ = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		_, err = client.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
		return err == nil, nil
	})
	return err
}
