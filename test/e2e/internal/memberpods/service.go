// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memberpods

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/cri-streaming/pkg/streaming/portforward"

	"keelson.io/keelson/test/e2e/controlplane"
)

const (
	servicePod  = "keelson-history-0"
	servicePort = 8443
)

// StartService runs the history service for its Pod, with the Pod's ServiceAccount and with the first member of the
// datastore. The caller has applied manifests/history, and stops the service. Its files are written to dir.
func (k *Kubelet) StartService(ctx context.Context, dir string, flags ...string) (*controlplane.Past, error) {
	pod, err := k.awaitServicePod(ctx)
	if err != nil {
		return nil, fmt.Errorf("wait for the Pod %s: %w", servicePod, err)
	}
	kubeconfig := filepath.Join(dir, "service.kubeconfig")
	if err := WriteKubeconfig(ctx, k.cluster, kubeconfig, pod.Namespace, pod.Spec.ServiceAccountName); err != nil {
		return nil, err
	}
	store := k.cluster.Store()
	args := []string{
		"--delegate", "--publish-certificate", "--listen=127.0.0.1:0", "--kubeconfig=" + kubeconfig, "--endpoints=" + store.ClientURLs()[0],
	}
	args = append(args, store.ToolFlags()...)
	service, err := controlplane.ServePast(ctx, k.keelsonctl, dir, append(args, flags...)...)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.service = strings.TrimPrefix(service.URL, "https://")
	return service, nil
}

// awaitServicePod lets the scheduler put the Pod on the node of this kubelet.
func (k *Kubelet) awaitServicePod(ctx context.Context) (pod *corev1.Pod, _ error) {
	core := k.cluster.Client().CoreV1()
	label := []byte(`{"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}`)
	if _, err := core.Nodes().Patch(ctx, node, types.MergePatchType, label, metav1.PatchOptions{}); err != nil {
		return nil, err
	}
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		var err error
		pod, err = core.Pods(metav1.NamespaceSystem).Get(ctx, servicePod, metav1.GetOptions{})
		return err == nil && pod.Status.Phase == corev1.PodRunning, nil
	})
	return pod, err
}

// WriteKubeconfig writes a kubeconfig with a new token of a ServiceAccount.
func WriteKubeconfig(ctx context.Context, cluster *controlplane.Cluster, path, namespace, account string) error {
	accounts := cluster.Client().CoreV1().ServiceAccounts(namespace)
	request, err := accounts.CreateToken(ctx, account, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	config, err := clientcmd.LoadFromFile(cluster.Kubeconfig())
	if err != nil {
		return err
	}
	user := config.Contexts[config.CurrentContext].AuthInfo
	config.AuthInfos = map[string]*clientcmdapi.AuthInfo{user: {Token: request.Status.Token}}
	return clientcmd.WriteToFile(*config, path)
}

func (k *Kubelet) servePortForward(w http.ResponseWriter, r *http.Request) {
	ports, err := portforward.NewV4Options(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	portforward.ServePortForward(w, r, k, servicePod, "", ports, time.Hour, time.Minute, portforward.SupportedProtocols)
}

// PortForward implements portforward.PortForwarder. It only connects to the service that StartService has started.
func (k *Kubelet) PortForward(ctx context.Context, _, _ string, port int32, stream io.ReadWriteCloser) error {
	k.mu.Lock()
	address := k.service
	k.mu.Unlock()
	if address == "" || port != servicePort {
		return fmt.Errorf("nothing listens on port %d of the Pod", port)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(conn, stream)
		_ = conn.Close() // the caller has gone
	}()
	_, _ = io.Copy(stream, conn) // either side may end the connection at any time
	return nil
}
