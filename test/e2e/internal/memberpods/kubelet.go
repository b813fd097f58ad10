// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memberpods

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"
	utilexec "k8s.io/utils/exec"

	"keelson.io/keelson/test/e2e/controlplane"
)

// node is the first fake node of every control plane.
const node = "fake-node-0"

// killedCode is the exit code that a container runtime reports after SIGKILL.
const killedCode = 137

// Kubelet runs keelsonctl for the Pods of the members.
type Kubelet struct {
	cluster    *controlplane.Cluster
	keelsonctl string
	variables  map[string][]string // by the name of a Pod
	server     *http.Server

	mu      sync.Mutex
	running map[*os.Process]bool
	started int
	service string // the address at which the history service listens
}

// Start creates the Pods in kube-system, and serves pods/exec until Stop. It also links kubectl-keelson beside
// keelsonctl.
func Start(ctx context.Context, cluster *controlplane.Cluster, keelsonctl string) (*Kubelet, error) {
	err := os.Symlink(filepath.Base(keelsonctl), filepath.Join(filepath.Dir(keelsonctl), "kubectl-keelson"))
	if err != nil && !errors.Is(err, os.ErrExist) {
		return nil, err
	}
	k := &Kubelet{cluster: cluster, keelsonctl: keelsonctl, variables: map[string][]string{}, running: map[*os.Process]bool{}}
	for _, m := range cluster.Store().Members() {
		name := "etcd-" + m.Name()
		k.variables[name] = variables(append([]string{"--endpoints=" + m.ClientURL()}, cluster.Store().ToolFlags()...))
		if err := createPod(ctx, cluster, name); err != nil {
			return nil, err
		}
	}
	secure, err := serverTLS(filepath.Join(filepath.Dir(cluster.Kubeconfig()), "pki"))
	if err != nil {
		return nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/exec/kube-system/{pod}/etcd", k.serveExec)
	routes.HandleFunc("/portForward/kube-system/"+servicePod, k.servePortForward)
	k.server = &http.Server{Handler: routes, ReadHeaderTimeout: time.Minute}
	go func() { _ = k.server.Serve(tls.NewListener(listener, secure)) }() // it ends with Stop

	status := fmt.Appendf(nil, `{"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
		"daemonEndpoints": {"kubeletEndpoint": {"Port": %d}}}}`, listener.Addr().(*net.TCPAddr).Port)
	if _, err := cluster.Client().CoreV1().Nodes().Patch(ctx, node, types.MergePatchType, status, metav1.PatchOptions{}, "status"); err != nil {
		return nil, errors.Join(err, k.Stop())
	}
	return k, nil
}

// variables turns flags of etcdctl into its environment variables, as the Helm chart's Pods have them.
func variables(flags []string) (all []string) {
	for _, flag := range flags {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		all = append(all, "ETCDCTL_"+strings.ToUpper(name)+"="+value)
	}
	return all
}

func createPod(ctx context.Context, cluster *controlplane.Cluster, name string) error {
	_, err := cluster.Client().CoreV1().Pods(metav1.NamespaceSystem).Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name:        name,
			Labels:      map[string]string{"component": "etcd", "tier": "control-plane"},
			Annotations: map[string]string{corev1.MirrorPodAnnotationKey: name},
		},
		Spec: corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "etcd", Image: "keelson"}}},
	}, metav1.CreateOptions{FieldManager: "kubelet"})
	if apierrors.IsAlreadyExists(err) { // from an earlier run
		return nil
	}
	return err
}

// serverTLS admits only the clients of the control plane's CA, because other users of the machine can reach the port.
func serverTLS(pki string) (*tls.Config, error) {
	own, err := tls.LoadX509KeyPair(filepath.Join(pki, "apiserver.crt"), filepath.Join(pki, "apiserver.key"))
	if err != nil {
		return nil, err
	}
	clients, err := cert.NewPool(filepath.Join(pki, "ca.crt"))
	if err != nil {
		return nil, err
	}
	return &tls.Config{Certificates: []tls.Certificate{own}, ClientCAs: clients, ClientAuth: tls.RequireAndVerifyClientCert}, nil
}

func (k *Kubelet) serveExec(w http.ResponseWriter, r *http.Request) {
	streams, err := remotecommand.NewOptions(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	remotecommand.ServeExec(w, r, k, r.PathValue("pod"), "", "etcd", r.Form["command"], streams,
		time.Hour, remotecommand.DefaultStreamCreationTimeout, remotecommand.SupportedStreamingProtocols)
}

// ExecInContainer implements remotecommand.Executor. As with containerd, the process keeps running when its caller has
// gone, and only its standard input ends.
func (k *Kubelet) ExecInContainer(ctx context.Context, pod, _, _ string, command []string, in io.Reader, out, errs io.WriteCloser,
	_ bool, _ <-chan remotecommand.TerminalSize, _ time.Duration,
) error {
	if k.variables[pod] == nil || len(command) == 0 || command[0] != "keelsonctl" {
		return fmt.Errorf("this simulated node only runs keelsonctl in the Pods of the datastore, and not %q", command)
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), k.keelsonctl, command[1:]...)
	cmd.Env = slices.Clone(k.variables[pod])
	cmd.Stdout, cmd.Stderr = out, errs
	// With cmd.Stdin, Wait would wait for the caller's input even after the process has ended.
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() {
		if in != nil {
			_, _ = io.Copy(stdin, in)
		}
		_ = stdin.Close()
	}()
	k.mu.Lock()
	k.started++
	k.running[cmd.Process] = true
	k.mu.Unlock()

	_ = cmd.Wait() // the exit code counts, and not whether the caller has read all output
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.running, cmd.Process)
	if state := cmd.ProcessState; !state.Success() {
		return utilexec.CodeExitError{Err: errors.New(state.String()), Code: cmp.Or(max(state.ExitCode(), 0), killedCode)}
	}
	return nil
}

// Processes returns how many processes were started so far, and how many of them are still running.
func (k *Kubelet) Processes() (started, running int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.started, len(k.running)
}

// KillProcesses ends the running processes, and so breaks their callers' connections.
func (k *Kubelet) KillProcesses() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for process := range k.running {
		_ = process.Kill() // it may have just ended
	}
}

// Stop closes the port, and ends all processes.
func (k *Kubelet) Stop() error {
	defer k.KillProcesses()
	return k.server.Close()
}
