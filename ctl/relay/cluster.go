// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes/scheme"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/klog/v2"
	"k8s.io/streaming/pkg/httpstream"
)

// kubeadmLabels are those of the Pods that kubeadm writes for its datastore, whether they run etcd or keelson.
const kubeadmLabels = "component=etcd,tier=control-plane"

// memberContainers are the names of the member's container in the Helm chart and in kubeadm's Pod.
var memberContainers = []string{"keelson", "etcd"}

// Cluster is the Kubernetes cluster in which the members' Pods run.
type Cluster struct {
	// Config returns how kube-apiserver is reached.
	Config func() (*rest.Config, error)
	// Pods has the values of --pod. Without any, kubeadm's Pods are used.
	Pods []string
	// HasPrefix says that the user has passed --prefix.
	HasPrefix bool
	// Waiting tells the user what takes long, until done is called.
	Waiting func(what string) (done func())
}

// find returns how a relay is started in each Pod, by NAMESPACE/NAME.
func (c Cluster) find(ctx context.Context, warn func(string)) (map[string]execFunc, error) {
	config, err := c.Config()
	if err != nil {
		return nil, err
	}
	client, err := coreclient.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("can't load the kubeconfig: %w", err)
	}
	defer c.Waiting("kube-apiserver")() // not before, because a login may use the terminal
	var pods []corev1.Pod
	if len(c.Pods) == 0 {
		pods, err = kubeadmPods(ctx, client)
	} else {
		pods, err = namedPods(ctx, client, c.Pods, warn)
	}
	if err != nil {
		return nil, err
	}
	execs := map[string]execFunc{}
	for _, pod := range pods {
		execs[pod.Namespace+"/"+pod.Name] = execIn(config, client, &pod)
	}
	return execs, nil
}

func kubeadmPods(ctx context.Context, client coreclient.CoreV1Interface) ([]corev1.Pod, error) {
	list, err := client.Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: kubeadmLabels})
	switch {
	case apierrors.IsForbidden(err):
		return nil, fmt.Errorf("can't look for the Pods of keelson: %w. You need the permissions to list pods and to create pods/exec "+
			"in kube-system. Use an administrator's kubeconfig or --as, or %s", err, useNode)
	case err != nil:
		return nil, unreachable(err)
	case len(list.Items) == 0:
		return nil, errors.New("the namespace kube-system has no Pod with the labels " + kubeadmLabels + ", which kubeadm gives to " +
			"its datastore. If keelson runs in other Pods, such as those of the Helm chart, pass them with --pod NAMESPACE/NAME. " +
			"If keelson runs under systemd, " + useNode + ". The datastore of a managed cluster can't be reached")
	}
	return list.Items, nil
}

// namedPods leaves out the Pods that don't exist, as long as one does. A StatefulSet may be replacing a Pod.
func namedPods(ctx context.Context, client coreclient.CoreV1Interface, values []string, warn func(string)) (pods []corev1.Pod, err error) {
	type answer struct {
		name metav1.ObjectMeta
		pod  *corev1.Pod
		err  error
	}
	answers := make([]answer, len(values))
	for i, value := range values {
		if answers[i].name, err = parsePod(value); err != nil {
			return nil, err
		}
	}
	var requests sync.WaitGroup
	for i := range answers {
		a := &answers[i]
		requests.Go(func() { a.pod, a.err = client.Pods(a.name.Namespace).Get(ctx, a.name.Name, metav1.GetOptions{}) })
	}
	requests.Wait()

	var missing []string
	for _, a := range answers {
		switch {
		case a.err == nil:
			pods = append(pods, *a.pod)
		case apierrors.IsForbidden(a.err): // the permission for pods/exec is enough if the Pod has one container
			pods = append(pods, corev1.Pod{ObjectMeta: a.name})
		case apierrors.IsNotFound(a.err):
			missing = append(missing, a.name.Namespace+"/"+a.name.Name)
		default:
			return nil, unreachable(a.err)
		}
	}
	if len(pods) == 0 {
		return nil, fmt.Errorf("there is no Pod %s. Pass each Pod as NAMESPACE/NAME. If the Pods run in another cluster, "+
			"select that cluster with --pod-context or --pod-kubeconfig", strings.Join(missing, " or "))
	}
	for _, name := range missing {
		warn("skipping the Pod " + name + ", because it does not exist")
	}
	return pods, nil
}

// parsePod reads a value of --pod.
func parsePod(value string) (metav1.ObjectMeta, error) {
	namespace, name, hasNamespace := strings.Cut(strings.TrimSpace(value), "/")
	if !hasNamespace {
		namespace, name = metav1.NamespaceSystem, namespace
	}
	if len(validation.IsDNS1123Label(namespace))+len(validation.IsDNS1123Subdomain(name)) > 0 {
		return metav1.ObjectMeta{}, fmt.Errorf("%q is not a valid value for --pod. Pass NAMESPACE/NAME, such as keelson/keelson-0, "+
			"or only the name of a Pod in kube-system", value)
	}
	return metav1.ObjectMeta{Namespace: namespace, Name: name}, nil
}

func unreachable(err error) error {
	return fmt.Errorf("can't ask kube-apiserver for the Pods of keelson: %w. Check that kubectl works with this kubeconfig. "+
		"If kube-apiserver is down, %s", err, useNode)
}

// execIn connects as "kubectl exec" does: with a WebSocket, and with SPDY if the server or a proxy rejects that.
func execIn(config *rest.Config, client coreclient.CoreV1Interface, pod *corev1.Pod) execFunc {
	options := &corev1.PodExecOptions{Command: []string{"keelsonctl", commandName}, Stdin: true, Stdout: true, Stderr: true}
	for _, container := range pod.Spec.Containers {
		if !slices.Contains(memberContainers, container.Name) {
			continue
		}
		options.Container = container.Name
		if err := checkLimit(container.Resources.Limits.Memory().Value()); err != nil {
			return func(context.Context, io.Reader, io.Writer, io.Writer) error { return err }
		}
	}
	url := client.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
		VersionedParams(options, scheme.ParameterCodec).Timeout(0).URL()
	return func(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
		websocket, err := remotecommand.NewWebSocketExecutor(config, http.MethodGet, url.String())
		if err != nil {
			return err
		}
		spdy, err := remotecommand.NewSPDYExecutor(config, http.MethodPost, url)
		if err != nil {
			return err
		}
		executor, err := remotecommand.NewFallbackExecutor(websocket, spdy, func(err error) bool {
			return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
		})
		if err != nil {
			return err
		}
		// client-go would log each broken connection to the user's terminal.
		ctx = klog.NewContext(ctx, klog.Logger{})
		return executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdout, Stderr: stderr})
	}
}
