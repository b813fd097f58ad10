// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/test/e2e/binaries"
)

// update makes the Pods of manifests/kubeadm/pods those that kubeadm writes.
var update = flag.Bool("update", false, "write the Pods in manifests/kubeadm/pods")

// Paths on a node.
const (
	kubeadmPath = "/images/kubeadm"
	kubeletPath = "/images/kubelet"
	configPath  = "/etc/kubeadm.yaml"
	patchesPath = "/etc/kubernetes/patches/"
	pkiPath     = "/etc/kubernetes/pki/"
)

// stepTimeout bounds one step of a test.
const stepTimeout = 2 * time.Minute

// keelsonImage is the image of the manifests, without its tag.
const keelsonImage = "registry.example.com/keelson/etcd"

// keelsonctlPath is that of keelsonctl on a node.
const keelsonctlPath = "/images/" + keelsonImage + "/keelsonctl"

// fixture is what the tests share: programs and manifests.
type fixture struct {
	t        *testing.T
	version  string            // of Kubernetes
	programs map[string]string // by path on a node
	dir      string            // manifests
}

// keelsonctlEnv tells the isolated process where keelsonctl is.
const keelsonctlEnv = "KEELSON_E2E_KEELSONCTL_BINARY"

var (
	// programsDir has keelson, keelsonctl and an etcd. The first test builds them for all.
	programsDir string
	// ownPrograms are the environment variables that name them.
	ownPrograms []string
)

// TestMain makes programsDir.
func TestMain(m *testing.M) {
	var err error
	if programsDir, err = os.MkdirTemp("", "keelson-kubeadm-"); err != nil {
		log.Fatal(err)
	}
	code := m.Run()
	if err := os.RemoveAll(programsDir); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

// newFixture builds the programs: kubeadm and the control plane, and more of Kubernetes' programs by their names. It
// returns nil if the test runs in another process, see isolated.
func newFixture(t *testing.T, more ...string) *fixture {
	t.Helper()
	builder, err := binaries.New(t.Context(), func(line string) { fmt.Fprintln(os.Stderr, line) })
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, dir: filepath.Join(builder.RepoDir(), "manifests")}
	build := func() {
		kubernetes, err := builder.Kubernetes(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		f.version = kubernetes.Version
		f.programs = map[string]string{
			"/images/registry.k8s.io/kube-apiserver/kube-apiserver":                   kubernetes.APIServer,
			"/images/registry.k8s.io/kube-controller-manager/kube-controller-manager": kubernetes.ControllerManager,
			"/images/registry.k8s.io/kube-scheduler/kube-scheduler":                   kubernetes.Scheduler,
			"/images/" + keelsonImage + "/etcd":                                       os.Getenv(binaries.EnvKeelsonBinary),
			keelsonctlPath:                                                            os.Getenv(keelsonctlEnv),
			"/images/registry.k8s.io/etcd/etcd":                                       os.Getenv(binaries.EnvEtcdBinary),
		}
		for _, name := range append(more, "kubeadm") {
			if f.programs["/images/"+name], err = builder.Program(t.Context(), name); err != nil {
				t.Fatal(err)
			}
		}
	}
	here := isolated(t, func() []string {
		build()
		if ownPrograms != nil {
			return ownPrograms
		}
		keelson, err := builder.Keelson(t.Context(), programsDir)
		if err != nil {
			t.Fatal(err)
		}
		keelsonctl, err := builder.Keelsonctl(t.Context(), programsDir)
		if err != nil {
			t.Fatal(err)
		}
		etcd, err := builder.Etcd(t.Context(), programsDir)
		if err != nil {
			t.Fatal(err)
		}
		ownPrograms = []string{
			binaries.EnvKeelsonBinary + "=" + keelson, keelsonctlEnv + "=" + keelsonctl, binaries.EnvEtcdBinary + "=" + etcd,
		}
		return ownPrograms
	})
	if !here {
		return nil
	}
	isolate(t)
	build()
	return f
}

// manifest reads a file of manifests.
func (f *fixture) manifest(name string) string {
	f.t.Helper()
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	if err != nil {
		f.t.Fatal(err)
	}
	return string(text)
}

// registration is the part of kubeadm's configurations that is the same for founding and joining nodes.
func registration(n *node) string {
	return `
nodeRegistration:
  name: ` + n.name + `
  criSocket: unix:///run/containerd/containerd.sock
`
}

// founder creates a node for kubeadm init. configuration is one of our files, which ends with a ClusterConfiguration.
func (f *fixture) founder(number int, configuration string) *node {
	f.t.Helper()
	n := newNode(f.t, number, f.programs)
	const kind = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n"
	if !strings.Contains(configuration, kind) {
		configuration = kind + "---\n" + configuration
	}
	configuration = strings.Replace(configuration, kind, kind+`localAPIEndpoint:
  advertiseAddress: `+n.address+registration(n), 1)
	n.write(f.t, configPath, configuration+`
kubernetesVersion: `+f.version+`
controlPlaneEndpoint: `+n.address+`:6443
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
healthzPort: 0 # type kubelet does not answer
`)
	f.patch(n, "kubeadm/patches/etcd+strategic.yaml")
	return n
}

// patch adds one of our patches to those of a node.
func (f *fixture) patch(n *node, file string) {
	f.t.Helper()
	n.write(f.t, patchesPath+filepath.Base(file), f.manifest(file))
}

// client returns a client of the API server that runs on the node, or will.
func (f *fixture) client(n *node) kubernetes.Interface {
	f.t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", n.path("/etc/kubernetes/super-admin.conf"))
	if err != nil {
		f.t.Fatal(err)
	}
	config.Dial, config.QPS, config.Timeout = n.dial, -1, 10*time.Second
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		f.t.Fatal(err)
	}
	return api
}

// initialCluster is the list of members in a Pod's flag --initial-cluster.
var initialCluster = regexp.MustCompile(`cp\d=https:[^\n]*`)

// checkPod compares the Pod that kubeadm has written with ours, and waits until keelson is ready.
func (f *fixture) checkPod(n *node) {
	f.t.Helper()
	name := "kubeadm/pods/" + n.name + ".yaml"
	written, path := n.read(f.t, manifests+"etcd.yaml"), filepath.Join(f.dir, name)
	// The members are in the order of their ids, which are different each time.
	written = initialCluster.ReplaceAllStringFunc(written, func(list string) string {
		members := strings.Split(list, ",")
		slices.Sort(members)
		return strings.Join(members, ",")
	})
	if *update {
		if err := os.WriteFile(path, []byte(written), 0o644); err != nil {
			f.t.Fatal(err)
		}
	}
	if ours := f.manifest(name); written != ours {
		f.t.Errorf("kubeadm writes another Pod than manifests/%s: run this test with -update.\n%s", name, written)
	}
	f.ready(n, "etcd")
}

// ready waits for the readiness of a static Pod.
func (f *fixture) ready(n *node, name string) {
	f.t.Helper()
	eventually(f.t, name+" on "+n.name+" is ready", func() error {
		pod := readPod(n.path(manifests + name + ".yaml"))
		if pod == nil {
			return fmt.Errorf("no manifest")
		}
		container := pod.Spec.Containers[0]
		return n.ask(f.t.Context(), container, container.ReadinessProbe)
	})
}

// eventually looks at a condition until it returns nil.
func eventually(t *testing.T, what string, condition func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		err := condition()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s: not within %v: %v", what, stepTimeout, err)
		case <-tick.C:
		}
	}
}

// TestControlPlanes founds a control plane on keelson, joins two more members, saves a snapshot, upgrades keelson,
// and lets another control plane use the three members as an external etcd.
func TestControlPlanes(t *testing.T) {
	f := newFixture(t)
	if f == nil {
		return
	}
	cp1 := f.founder(1, f.manifest("kubeadm/local.yaml"))
	cp1.kubeadm(t, "config", "validate", "--config", configPath)
	f.checkTag(cp1)
	api := f.found(cp1)
	f.checkPod(cp1)
	f.checkPod(f.join(2, cp1, api))
	f.checkPod(f.join(3, cp1, api))
	f.backUp(cp1, api)
	f.servePast(cp1)
	f.upgrade(cp1, api)
	f.external(cp1)
}

// found founds a control plane as kubeadm init does.
func (f *fixture) found(n *node) kubernetes.Interface {
	f.t.Helper()
	n.kubeadm(f.t, "init", "phase", "certs", "all", "--config", configPath)
	n.kubeadm(f.t, "init", "phase", "kubeconfig", "all", "--config", configPath)
	api := f.client(n)
	startKubelet(f.t, n, api)
	n.kubeadm(f.t, "init", "--config", configPath, "--skip-phases=preflight,certs,kubeconfig,kubelet-start,addon")
	return api
}

// TestMigration moves a control plane from etcd to keelson as docs/migrate.md says. kubeadm must then add a member and
// upgrade keelson.
func TestMigration(t *testing.T) {
	f := newFixture(t)
	if f == nil {
		return
	}
	n := f.founder(1, "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n")
	api := f.found(n)
	f.ready(n, "etcd")
	pod := n.read(t, manifests+"etcd.yaml")
	if err := os.Remove(n.path(manifests + "etcd.yaml")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "etcd has ended, and its store is converted", func() error {
		output, err := n.run(t, keelsonctlPath, "migrate", "run", "--from=/var/lib/etcd")
		if err != nil {
			err = fmt.Errorf("%w: %s", err, output)
		}
		return err
	})
	tag := imageTag.FindString(f.manifest("kubeadm/local.yaml"))
	_, version, _ := strings.Cut(tag, " ")
	n.write(t, manifests+"etcd.yaml", regexp.MustCompile("image: .*").ReplaceAllLiteralString(pod, "image: "+keelsonImage+":"+version))
	f.ready(n, "etcd")

	const local = "  local:\n"
	_, settings, _ := strings.Cut(f.manifest("kubeadm/local.yaml"), local)
	maps := api.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	eventually(t, "kubeadm's configuration has etcd.local of local.yaml", func() error {
		config, err := maps.Get(t.Context(), "kubeadm-config", metav1.GetOptions{})
		if err != nil {
			return err
		}
		config.Data["ClusterConfiguration"] = strings.Replace(config.Data["ClusterConfiguration"], local, local+settings, 1)
		_, err = maps.Update(t.Context(), config, metav1.UpdateOptions{})
		return err
	})
	f.checkPod(f.join(2, n, api))
	f.upgrade(n, api)
}

// join adds a member as kubeadm join does, without a further API server.
func (f *fixture) join(number int, first *node, api kubernetes.Interface) *node {
	f.t.Helper()
	n := newNode(f.t, number, f.programs)
	f.distribute(first, n, "ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "sa.key", "sa.pub", "etcd/ca.crt", "etcd/ca.key")
	n.write(f.t, "/etc/discovery.conf", first.read(f.t, "/etc/kubernetes/admin.conf"))
	f.patch(n, "kubeadm/patches/etcd+strategic.yaml")
	n.write(f.t, configPath, `apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
controlPlane:
  localAPIEndpoint:
    advertiseAddress: `+n.address+`
discovery:
  file:
    kubeConfigPath: /etc/discovery.conf
patches:
  directory: `+patchesPath+registration(n))
	n.kubeadm(f.t, "join", "phase", "control-plane-prepare", "certs", "--config", configPath)
	n.kubeadm(f.t, "join", "phase", "control-plane-prepare", "kubeconfig", "--config", configPath)
	startKubelet(f.t, n, api)
	n.kubeadm(f.t, "join", "phase", "etcd-join", "--config", configPath)
	return n
}

// distribute copies files of the PKI to another node, as users do.
func (f *fixture) distribute(from, to *node, files ...string) {
	f.t.Helper()
	for _, file := range files {
		to.write(f.t, pkiPath+file, from.read(f.t, pkiPath+file))
	}
}

// backUp runs the container of our CronJob, but with a folder in the place of the bucket.
func (f *fixture) backUp(n *node, api kubernetes.Interface) {
	f.t.Helper()
	job := new(batchv1.CronJob)
	if err := yaml.UnmarshalStrict([]byte(f.manifest("backup/cronjob.yaml")), job); err != nil {
		f.t.Fatal(err)
	}
	if _, err := api.BatchV1().CronJobs(job.Namespace).Create(f.t.Context(), job, metav1.CreateOptions{}); err != nil {
		f.t.Error(err)
	}
	for _, container := range job.Spec.JobTemplate.Spec.Template.Spec.Containers {
		var output strings.Builder
		cmd := &exec.Cmd{Path: program(container), Env: []string{}, Stdout: &output, Stderr: &output}
		for _, arg := range container.Command {
			cmd.Args = append(cmd.Args, strings.Replace(arg, "s3://", "/var/lib/", 1))
		}
		err := n.start(cmd)
		if err == nil {
			err = cmd.Wait()
		}
		if err != nil {
			f.t.Errorf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, output.String())
		}
	}
	if saved, err := os.ReadDir(n.path("/var/lib/backups/production")); err != nil || len(saved) == 0 {
		f.t.Errorf("%v is saved: %v", saved, err)
	}
}

var (
	// imageTag is the line of ClusterConfiguration that decides which keelson kubeadm installs.
	imageTag = regexp.MustCompile(`imageTag: (.*)`)
	// etcdImage is the etcd that kubeadm installs by default.
	etcdImage = regexp.MustCompile(`/etcd:(.*)`)
)

// checkTag checks that kubeadm upgrade would replace its own etcd by keelson, which it does for a higher version only.
func (f *fixture) checkTag(n *node) {
	f.t.Helper()
	images := n.kubeadm(f.t, "config", "images", "list", "--kubernetes-version", f.version)
	etcd := version.MustParseSemantic(etcdImage.FindStringSubmatch(images)[1])
	keelson := version.MustParseSemantic(imageTag.FindStringSubmatch(f.manifest("kubeadm/local.yaml"))[1])
	if !keelson.GreaterThan(etcd) {
		f.t.Errorf("kubeadm %s installs etcd %s, which is not lower than our tag %s", f.version, etcd, keelson)
	}
}

// upgrade checks which tags kubeadm upgrade takes, adds the patch for scheduled snapshots, and checks that the API
// server keeps its objects.
func (f *fixture) upgrade(n *node, api kubernetes.Interface) {
	f.t.Helper()
	f.patch(n, "backup/etcd1+json.yaml")
	n.write(f.t, "/etc/keelson/s3-credentials", "[default]\naws_access_key_id = key\naws_secret_access_key = secret\n")
	maps := api.CoreV1().ConfigMaps(metav1.NamespaceSystem)
	for _, test := range []struct{ tag, output string }{
		{"latest", `failed to parse tag "latest" as a semantic version`},
		{"3.7.5-0", "Skipping etcd upgrade"},
		{"3.7.5-keelson.0.3.0", `Component "etcd" upgraded successfully!`},
	} {
		config, err := maps.Get(f.t.Context(), "kubeadm-config", metav1.GetOptions{})
		if err != nil {
			f.t.Fatal(err)
		}
		config.Data["ClusterConfiguration"] = imageTag.ReplaceAllString(config.Data["ClusterConfiguration"], "imageTag: "+test.tag)
		if _, err := maps.Update(f.t.Context(), config, metav1.UpdateOptions{}); err != nil {
			f.t.Fatal(err)
		}
		output, err := n.tryKubeadm(f.t, "upgrade", "apply", "phase", "control-plane", f.version, "--patches", patchesPath)
		if !strings.Contains(output, test.output) {
			f.t.Errorf("the tag %s: %v\n%s", test.tag, err, output)
		}
	}
	f.ready(n, "etcd")
	pod := n.read(f.t, manifests+"etcd.yaml")
	if !strings.Contains(pod, keelsonImage+":3.7.5-keelson.0.3.0\n") || !strings.Contains(pod, "--snapshot-schedule=") {
		f.t.Errorf("the Pod after the upgrade:\n%s", pod)
	}
	eventually(f.t, "the API server has its objects", func() error {
		_, err := maps.Get(f.t.Context(), "kubeadm-config", metav1.GetOptions{})
		return err
	})
}

// external starts an API server with our configuration for an external etcd, whose addresses are those of the first
// three nodes.
func (f *fixture) external(first *node) {
	f.t.Helper()
	n := f.founder(4, f.manifest("kubeadm/external.yaml"))
	f.distribute(first, n, "ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "sa.key", "sa.pub",
		"etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key")
	output := n.kubeadm(f.t, "init", "phase", "preflight", "--config", configPath, "--ignore-preflight-errors=all", "--dry-run", "-v=1")
	if !strings.Contains(output, "validating the external etcd version") || strings.Contains(output, "ExternalEtcd") {
		f.t.Errorf("preflight does not like keelson:\n%s", output)
	}
	n.kubeadm(f.t, "init", "phase", "certs", "all", "--config", configPath)
	n.kubeadm(f.t, "init", "phase", "kubeconfig", "all", "--config", configPath)
	n.kubeadm(f.t, "init", "phase", "control-plane", "apiserver", "--config", configPath)
	startKubelet(f.t, n, f.client(n))
	f.ready(n, "kube-apiserver")
}

// TestRootless checks that keelson runs as the user that kubeadm creates with the feature gate RootlessControlPlane.
func TestRootless(t *testing.T) {
	f := newFixture(t)
	if f == nil {
		return
	}
	n := f.founder(1, f.manifest("kubeadm/local.yaml")+"featureGates: {RootlessControlPlane: true}")
	n.kubeadm(t, "init", "phase", "certs", "all", "--config", configPath)
	n.kubeadm(t, "init", "phase", "etcd", "local", "--config", configPath)
	startKubelet(t, n, nil)
	f.ready(n, "etcd")
	if pod := readPod(n.path(manifests + "etcd.yaml")); pod.Spec.SecurityContext.RunAsUser == nil || *pod.Spec.SecurityContext.RunAsUser == 0 {
		t.Error("the Pod runs as root")
	}
}
