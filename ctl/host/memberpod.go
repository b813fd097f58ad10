// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/fsutil"
)

// memberPod is the static Pod of the member.
type memberPod struct {
	*staticPod
	container string
	warn      func(text string)
}

// memberPod returns the Pod of the settings. pods are all static Pods.
func (k *kubelet) memberPod(m *settings.Member, pods []*staticPod, warn func(string)) (*memberPod, error) {
	path, err := k.manifestPath(m.File)
	if err != nil {
		return nil, err
	}
	p, err := k.readPod(path)
	if err != nil {
		return nil, err
	}
	for _, other := range pods {
		if other.path != path && other.pod.Name == p.pod.Name && other.pod.Namespace == p.pod.Namespace {
			return nil, fmt.Errorf("the manifests %s and %s both define %s. Keep one of them, "+
				"and move the other to a different directory", path, other.path, p)
		}
	}
	return &memberPod{p, m.Container(), warn}, nil
}

// manifestPath returns the path of a manifest that is on, or was stopped by keelsonctl or by hand.
func (k *kubelet) manifestPath(file string) (string, error) {
	if k.StaticPodPath == "" {
		return "", errors.New("the kubelet has no staticPodPath, so keelsonctl cannot control the member's Pod. " +
			"Stop and start the member manually")
	}
	its, err := os.Stat(filepath.Dir(file))
	if err != nil {
		return "", err
	}
	for _, dir := range []string{k.StaticPodPath, k.stoppedDir(), filepath.Dir(k.StaticPodPath)} {
		if info, err := os.Stat(dir); err == nil && os.SameFile(info, its) {
			return filepath.Join(dir, filepath.Base(file)), nil
		}
	}
	return "", fmt.Errorf("the kubelet does not run the manifest %s, which is outside its static Pod directory %s. "+
		"Pass the member's manifest from that directory with --settings",
		file, k.StaticPodPath)
}

// noticeLimit is how long a kubelet may take to notice that a manifest is gone.
const noticeLimit = 3 * time.Second

// stop ends the sandbox, too, so that no container starts there again.
func (p *memberPod) stop(ctx context.Context) error {
	grace := time.Duration(ptr.Deref(p.pod.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)) * time.Second
	if err := p.stopWithin(ctx, grace); err != nil {
		return err
	}
	if within(ctx, noticeLimit, func() bool { return !p.isSetUp(ctx) }) {
		return nil
	}
	return p.kubelet.runtime.stopSandboxes(ctx, p.labels())
}

// setUpLimit is above the time for which a kubelet puts a static Pod off once.
const setUpLimit = 2 * cleanupLimit

// start restarts a kubelet that does not set the Pod up. One that has reached no API server since its start never
// finishes with the Pod of the old manifest, and so never begins with that of a changed one. Workloads run on.
func (p *memberPod) start(ctx context.Context) error {
	if err := p.staticPod.start(ctx); err != nil {
		return err
	}
	if within(ctx, setUpLimit, func() bool { return p.isSetUp(ctx) }) || ctx.Err() != nil {
		return ctx.Err()
	}
	if p.kubelet.unit == "" {
		p.warn(fmt.Sprintf("the kubelet is not starting %s. Restart the kubelet", p))
		return nil
	}
	p.warn(fmt.Sprintf("restarting %s, because the kubelet is not starting %s", p.kubelet.unit, p))
	_, err := systemctl(ctx, "restart", "--", p.kubelet.unit)
	return err
}

func (p *memberPod) failure(ctx context.Context, since time.Time) error {
	return p.failureOf(ctx, p.container, since)
}

func (p *memberPod) definition() (string, error) {
	text, err := settings.ReadFile(p.path)
	return string(text), err
}

func (p *memberPod) define(_ context.Context, text string) error {
	info, err := os.Stat(p.path)
	if err != nil {
		return err
	}
	return fsutil.Replace(p.path, []byte(text), info.Mode().Perm())
}

func (p *memberPod) try(ctx context.Context, program Program) (*Trial, error) {
	if program.Image == "" || program.Path != "" {
		return nil, fmt.Errorf("the member runs as %s, so it needs an image rather than a binary. Pass --image, and omit --program", p)
	}
	before, err := p.definition()
	if err != nil {
		return nil, err
	}
	edited, err := editManifest(before, p.container, program)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.path, err)
	}
	if err := p.getImage(ctx, edited.container); err != nil {
		return nil, err
	}
	output, err := p.runVersion(ctx, edited.container)
	if err != nil {
		return nil, err
	}
	t := &Trial{Program: program, Removed: edited.removed, Unchanged: edited.text == before, definition: edited.text}
	return t, t.readVersions(output)
}

// getImage pulls the image if it is missing. The kubelet would do so, too, but tell a failure only to the API server.
func (p *memberPod) getImage(ctx context.Context, c *corev1.Container) error {
	has, err := p.kubelet.runtime.hasImage(ctx, c.Image)
	switch {
	case err != nil:
		return fmt.Errorf("cannot look up the image %s: %w. Check the image name", c.Image, err)
	case has:
		return nil
	case c.ImagePullPolicy == corev1.PullNever:
		return fmt.Errorf("the image %s is missing, and the Pod's imagePullPolicy is Never. Import the image on this node", c.Image)
	}
	if err := p.kubelet.runtime.pull(ctx, c.Image); err != nil {
		return fmt.Errorf("cannot pull the image %s: %w. Check the image name, "+
			"or pull the image on this node with the registry's credentials", c.Image, err)
	}
	return nil
}

// trialFile is the manifest of the Pod that runs a program with --version. The next trial replaces one that was killed.
const trialFile = "keelsonctl-check.yaml"

// runVersion runs a container with --version in a static Pod without volumes, and returns its output. So the kubelet
// shows that it works, that it may use the image, and that the program takes the member's flags.
func (p *memberPod) runVersion(ctx context.Context, c *corev1.Container) (output string, err error) {
	words := slices.Concat(c.Command, c.Args)
	check := corev1.Container{
		Name: "check", Image: c.Image, ImagePullPolicy: c.ImagePullPolicy, Env: c.Env, SecurityContext: c.SecurityContext,
		Command: slices.Concat(words[:1], []string{"--version"}, words[1:]),
	}
	spec := &p.pod.Spec
	trial := &staticPod{kubelet: p.kubelet, path: filepath.Join(p.kubelet.stoppedDir(), trialFile), pod: &corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{Name: "keelsonctl-check-" + strconv.FormatInt(time.Now().UnixMilli(), 36), Namespace: p.pod.Namespace},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{check}, RestartPolicy: corev1.RestartPolicyNever,
			HostNetwork: true, SecurityContext: spec.SecurityContext,
		},
	}}
	text, err := yaml.Marshal(trial.pod)
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.MkdirAll(p.kubelet.stoppedDir(), 0o700), fsutil.Replace(trial.path, text, 0o600)); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.Remove(trial.path)) }()
	if err := trial.start(ctx); err != nil {
		return "", err
	}
	err = await(ctx, kubeletLimit, func(ctx context.Context) error {
		containers, err := p.kubelet.runtime.containers(ctx, trial.labels())
		if len(containers) == 0 || !hasEnded(containers[0]) {
			return errors.Join(fmt.Errorf("the kubelet has not run %s, which keelsonctl created to test the new image. "+
				"Check the kubelet's log", trial), err)
		}
		var code int32
		if code, output, err = p.kubelet.runtime.ending(ctx, containers[0].Id); code != 0 {
			return final{errRefused(c.Image, output)}
		}
		return err
	})
	return output, err
}
