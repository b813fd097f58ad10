// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// runtime is the kubelet's container runtime. It tells what runs while no API server can.
type runtime struct {
	*grpc.ClientConn
	pods   cri.RuntimeServiceClient
	images cri.ImageServiceClient
}

// askLimit bounds a question to the runtime.
const askLimit = 30 * time.Second

func dialRuntime(endpoint string) (*runtime, error) {
	conn, err := grpc.NewClient("unix://"+strings.TrimPrefix(endpoint, "unix://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the kubelet's container runtime at %s: %w", endpoint, err)
	}
	return &runtime{conn, cri.NewRuntimeServiceClient(conn), cri.NewImageServiceClient(conn)}, nil
}

func (r *runtime) failed(err error) error {
	return fmt.Errorf("a request to the container runtime at %s failed: %w. Check that the runtime is working", r.Target(), err)
}

// sandboxes returns the Pods with some labels that are set up.
func (r *runtime) sandboxes(ctx context.Context, labels map[string]string) ([]*cri.PodSandbox, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	ready := &cri.PodSandboxStateValue{State: cri.PodSandboxState_SANDBOX_READY}
	answer, err := r.pods.ListPodSandbox(ctx, &cri.ListPodSandboxRequest{Filter: &cri.PodSandboxFilter{State: ready, LabelSelector: labels}})
	if err != nil {
		return nil, r.failed(err)
	}
	return answer.Items, nil
}

// stopSandboxes ends the Pods with some labels, and kills what still runs in them.
func (r *runtime) stopSandboxes(ctx context.Context, labels map[string]string) error {
	sandboxes, err := r.sandboxes(ctx, labels)
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	for _, s := range sandboxes {
		if _, err := r.pods.StopPodSandbox(ctx, &cri.StopPodSandboxRequest{PodSandboxId: s.Id}); err != nil {
			return r.failed(err)
		}
	}
	return err
}

func (r *runtime) staticPodNames(ctx context.Context) (names []string, err error) {
	all, err := r.sandboxes(ctx, nil)
	for _, s := range all {
		if s.Annotations["kubernetes.io/config.source"] == "file" {
			names = append(names, s.GetMetadata().GetName())
		}
	}
	return names, err
}

// containers returns the containers with some labels, the newest first.
func (r *runtime) containers(ctx context.Context, labels map[string]string) ([]*cri.Container, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	answer, err := r.pods.ListContainers(ctx, &cri.ListContainersRequest{Filter: &cri.ContainerFilter{LabelSelector: labels}})
	if err != nil {
		return nil, r.failed(err)
	}
	slices.SortFunc(answer.Containers, func(a, b *cri.Container) int { return cmp.Compare(b.CreatedAt, a.CreatedAt) })
	return answer.Containers, nil
}

func isRunning(c *cri.Container) bool { return c.State == cri.ContainerState_CONTAINER_RUNNING }

func hasEnded(c *cri.Container) bool { return c.State == cri.ContainerState_CONTAINER_EXITED }

// stopContainer sends SIGTERM, unless the kubelet has, and SIGKILL after a time.
func (r *runtime) stopContainer(ctx context.Context, id string, grace time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, grace+askLimit)
	defer cancel()
	_, err := r.pods.StopContainer(ctx, &cri.StopContainerRequest{ContainerId: id, Timeout: int64(grace.Seconds())})
	return err
}

// removeEnded removes the containers with some labels that have ended, as far as it can.
func (r *runtime) removeEnded(ctx context.Context, labels map[string]string) {
	containers, _ := r.containers(ctx, labels)
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	for _, c := range containers {
		if hasEnded(c) {
			_, _ = r.pods.RemoveContainer(ctx, &cri.RemoveContainerRequest{ContainerId: c.Id})
		}
	}
}

// ending returns the exit code of a container, and the last lines of its output or else the runtime's message.
func (r *runtime) ending(ctx context.Context, id string) (code int32, output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	answer, err := r.pods.ContainerStatus(ctx, &cri.ContainerStatusRequest{ContainerId: id})
	if err != nil {
		return 0, "", r.failed(err)
	}
	s := answer.GetStatus()
	return s.GetExitCode(), cmp.Or(readOutput(s.GetLogPath()), s.GetMessage()), nil
}

// maxOutputBytes holds all that etcd prints about a wrong flag.
const maxOutputBytes = 64 << 10

// readOutput returns the end of a container's log, without the time and the stream before each line.
func readOutput(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return "" // the container has not started
	}
	defer func() { _ = f.Close() }()           // it was only read
	_, _ = f.Seek(-maxOutputBytes, io.SeekEnd) // a shorter file is read whole
	text, _ := io.ReadAll(io.LimitReader(f, maxOutputBytes))
	var output strings.Builder
	for line := range strings.Lines(string(text)) {
		if fields := strings.SplitN(line, " ", 4); len(fields) == 4 {
			output.WriteString(fields[3])
		}
	}
	return output.String()
}

// hasImage says whether this node has an image.
func (r *runtime) hasImage(ctx context.Context, image string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	answer, err := r.images.ImageStatus(ctx, &cri.ImageStatusRequest{Image: &cri.ImageSpec{Image: image}})
	return answer.GetImage() != nil, err
}

func (r *runtime) pull(ctx context.Context, image string) error {
	_, err := r.images.PullImage(ctx, &cri.PullImageRequest{Image: &cri.ImageSpec{Image: image}})
	if err != nil {
		return errors.New(status.Convert(err).Message())
	}
	return nil
}
