// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/e2e/internal/memberpods"
	"keelson.io/keelson/test/e2e/proc"
	"keelson.io/keelson/test/kmstest"
)

// selfService is an administrator's laptop, for a cluster that has the history service.
type selfService struct {
	laptop
	service *controlplane.Past
}

// TestHistoryService uses "kubectl keelson" through the history service, on three members. Each step has its own
// namespaces. The last step breaks the cluster.
func TestHistoryService(t *testing.T) {
	needKeelson(t)
	opts := env.options
	opts.Members = 3
	opts.Nodes = 1
	opts.CompactionEvery = time.Hour
	opts.EncryptionFile = encryptWithKMSAndKey(t)
	base := selfService{laptop: startMemberPods(t, startCluster(t, "history", opts))}
	installService(base)
	// The files with a certificate are for --history-server.
	base.service = base.startService("--serve-secrets", "--encryption-config", opts.EncryptionFile,
		"--tls-cert-file", pkiFile("apiserver.crt"), "--tls-private-key-file", pkiFile("apiserver.key"))
	for _, step := range []struct {
		name string
		run  func(selfService)
	}{
		{"roles and log", serviceNeedsRoles},
		{"credential", serviceGuardsCredential},
		{"impersonation", serviceRefusesImpersonation},
		{"proxy", serviceBehindProxy},
		{"other cluster", serviceOfOtherCluster},
		{"keys", serviceHasKeys},
		{"retained PV", serviceLeavesPVToAdministrator},
		{"refused steps", serviceTriesStepsFirst},
		{"hidden dependents", serviceNamesHiddenType},
		{"open reads", serviceIsShared},
		{"revocation", serviceEndsOpenCommands},
		{"members", servicePassesOverMember},
	} {
		t.Run(step.name, func(t *testing.T) {
			s := base
			s.T, s.onNode.T = t, t
			step.run(s)
		})
	}
}

// startService runs the service until the test ends.
func (s selfService) startService(flags ...string) *controlplane.Past {
	started, err := s.kubelet.StartService(s.Context(), s.TempDir(), flags...)
	check(s.T, err)
	s.Cleanup(func() {
		if s.Failed() {
			s.Log(started.LogTail(20))
		}
		check(s.T, started.Stop(context.Background()))
	})
	return started
}

// installService also tries the service as the manifest has it, without any option.
func installService(s selfService) {
	o := s.newOwner("early")
	o.keelsonctl("get sa -n early", 1, "pods/exec", "it is not installed", "docs/history-service.md")
	s.kubectl("apply -f ../../manifests/history/rbac.yaml -f ../../manifests/history/kubeadm.yaml")
	plain := s.startService()
	o.bind("keelson-past", "keelson-past-secrets")
	o.keelsonctl("get sa -n early --history-server "+plain.URL, 1, "failed to verify certificate")
	o.keelsonctl("get sa -n early", 0, "owner")
	s.kubectl("create secret generic password -n early")
	s.kubectl("delete secret password -n early")
	o.keelsonctl("undelete secret/password -n early", 1, "without --serve-secrets")
	s.keelsonctl("undelete secret/password -n early --apply", 1, "without --encryption-config")
	serviceCannotReadDependent(s, o)
	check(s.T, plain.Stop(s.Context()))
}

// serviceCannotReadDependent has a service without keys, which can't tell that a custom resource has owned a Secret.
func serviceCannotReadDependent(s selfService, o owner) {
	const safes = "safes.undo.example.com"
	s.create("early", crdManifest("Safe"))
	awaitCRD(s.T, s.cluster, safes)
	s.kubectl("create clusterrole safes --verb * --resource " + safes)
	o.bind("safes")
	s.create("early", "{apiVersion: undo.example.com/v1, kind: Safe, metadata: {name: main}}")
	s.create("early", "{apiVersion: v1, kind: Secret, metadata: {name: code, "+s.owner("undo.example.com/v1", "Safe", "main", "early")+"}}")
	s.kubectl("delete safe/main secret/code -n early --ignore-not-found")
	o.keelsonctl("undelete safe/main -n early --apply", 1, "nothing is written", "--exclude secrets")
	s.has("safe/main -n early --ignore-not-found", "{.kind}", "")
	o.keelsonctl("undelete safe/main -n early --apply --exclude secrets", 0, safes+"/main created")
}

// encryptWithKMSAndKey returns an EncryptionConfiguration with a KMS plugin for Secrets, and a key for PodTemplates.
func encryptWithKMSAndKey(t *testing.T) string {
	path := kmstest.New(t).Config("secrets")
	config, err := os.ReadFile(path)
	check(t, err)
	config = append(config, "- {resources: [podtemplates], providers: [aesgcm: {keys: [{name: a, secret: b25seSBmb3IgdGVzdHMhIQ==}]}]}\n"...)
	check(t, os.WriteFile(path, config, 0o600))
	return path
}

// owner is a user with the role admin in one namespace.
type owner struct {
	operator
	namespace, name, kubeconfig string
}

// newOwner creates a namespace and its owner, who gets further roles there.
func (s selfService) newOwner(namespace string, roles ...string) owner {
	s.Helper()
	o := owner{operator: s.operator, namespace: namespace, name: "system:serviceaccount:" + namespace + ":owner"}
	o.kubeconfig = filepath.Join(s.TempDir(), "config")
	o.flags = []string{"--kubeconfig", o.kubeconfig}
	s.kubectl("create ns " + namespace)
	s.kubectl("create serviceaccount owner -n " + namespace)
	check(s.T, memberpods.WriteKubeconfig(s.Context(), s.cluster, o.kubeconfig, namespace, "owner"))
	o.bind(append(roles, "admin")...)
	return o
}

// bind gives the owner roles, and waits for the authorizer, which learns of RoleBindings in their order.
func (o owner) bind(roles ...string) {
	o.Helper()
	for _, role := range roles {
		o.kubectl(fmt.Sprintf("create rolebinding %s --clusterrole %[1]s --user %s -n %s", role, o.name, o.namespace))
	}
	last := strings.ToLower(rand.Text())
	o.kubectl(fmt.Sprintf("create rolebinding %s --clusterrole admin --user %[1]s -n %s", last, o.namespace))
	eventually(o.T, "the authorizer", func() error {
		out, _ := o.run("", env.options.Kubernetes.Kubectl, "auth", "can-i", "list", "configmaps", "-n", o.namespace, "--as", last)
		return containsAll(out, "yes")
	})
}

// logOf returns the lines of the service's log that name a user.
func (s selfService) logOf(user string) string {
	log, err := os.ReadFile(s.service.LogPath)
	check(s.T, err)
	return strings.Join(regexp.MustCompile(`.* user=`+user+` .*`).FindAllString(string(log), -1), "\n")
}

func serviceNeedsRoles(s selfService) {
	o := s.newOwner("shop")
	s.kubectl("create configmap settings -n shop --from-literal=mode=good")
	s.kubectl("create secret generic password -n shop --from-literal=value=old")
	s.kubectl("delete cm/settings secret/password -n shop")
	relaysBefore, _ := s.kubelet.Processes()

	o.keelsonctl("undelete cm/settings -n shop --apply", 1, "ClusterRole keelson-past")
	o.bind("keelson-past")
	o.keelsonctl("undelete cm/settings -n shop --apply", 0, "configmaps/settings created")
	s.has("cm/settings -n shop", "{.data.mode}", "good")
	o.keelsonctl("get cm -A", 1, "at the cluster scope")
	o.keelsonctl("undelete secret/password -n shop --apply", 1, "keelson-past-secrets")
	o.bind("keelson-past-secrets")
	o.keelsonctl("undelete secret/password -n shop --apply", 0, "secrets/password created")
	s.has("secret/password -n shop", "{.data.value}", "b2xk")
	o.keelsonctl("check", 1, "pods/exec")

	if relays, _ := s.kubelet.Processes(); relays != relaysBefore {
		s.Errorf("%d relays have started for a user without pods/exec", relays-relaysBefore)
	}
	eventually(s.T, "the reads in the log", func() error {
		return containsAll(s.logOf(o.name), "msg=request", "namespace=shop", "configmaps", "password")
	})
}

// serviceHasKeys has an administrator who may start the relay, but has no key.
func serviceHasKeys(s selfService) {
	s.kubectl("create ns vault")
	s.kubectl("create secret generic password -n vault --from-literal=value=old")
	s.create("vault", "{apiVersion: v1, kind: PodTemplate, metadata: {name: web}, template: {spec: {containers: [{name: c, image: old}]}}}")
	s.kubectl("create configmap settings -n vault")
	s.keelsonctl("get cm -n vault", 0, "settings")
	if log := s.logOf("keelson-admin"); log != "" {
		s.Errorf("the plugin has used the service without need:\n%s", log)
	}
	then := s.now()
	s.kubectl("delete secret/password podtemplate/web cm/settings -n vault")
	s.keelsonctl("undelete secret/password -n vault --apply --pod etcd-store1", 1, "ENCRYPTION_CONFIG")
	s.written(s.keelsonctl("undelete -n vault --apply --since "+then, 0), "", 3)
	s.has("secret/password -n vault", "{.data.value}", "b2xk")
	s.has("podtemplate/web -n vault", "{..image}", "old")
}

func serviceLeavesPVToAdministrator(s selfService) {
	o := s.newOwner("disk", "keelson-past")
	s.createBoundPVC("disk", "Retain", "")
	s.kubectl("create configmap settings -n disk")
	then := s.now()
	s.kubectl("delete pvc/data cm/settings -n disk")
	s.kubectl("wait pv/disk --for=jsonpath={.status.phase}=Released --timeout=120s")

	out := o.keelsonctl("undelete -n disk --apply --since "+then, 1, "nothing is written", "administrator")
	s.has("pvc/data cm/settings -n disk --ignore-not-found", "{..name}", "")
	printed := regexp.MustCompile(`kubectl keelson (undelete .*--dry-run.*)`).FindStringSubmatch(out)
	if printed == nil || strings.Contains(printed[1], o.kubeconfig) {
		s.Fatalf("the output has no command for the administrator:\n%s", out)
	}
	s.keelsonctl(strings.Replace(printed[1], "--dry-run", "--apply", 1), 0, "configmaps/settings created")
	s.awaitBound("disk", "data")
	s.has("pvc/data -n disk", "{.spec.volumeName}", "disk")
}

// serviceTriesStepsFirst has steps that the role admin may not take, behind others that it may take.
func serviceTriesStepsFirst(s selfService) {
	o := s.newOwner("limits", "keelson-past")
	s.kubectl("create configmap settings -n limits")
	s.kubectl("create quota first -n limits")
	s.kubectl("create quota second -n limits")
	s.kubectl("create rolebinding harmless --clusterrole view --user guest -n limits")
	s.kubectl("create rolebinding mighty --clusterrole cluster-admin --user guest -n limits")
	undelete := "undelete -n limits --apply --since " + s.now()
	const all = "cm/settings quota/first quota/second rolebinding/harmless rolebinding/mighty -n limits"
	s.kubectl("delete " + all)

	out := o.keelsonctl(undelete, 1)
	_, cause, _ := strings.Cut(out, "nothing is written")
	check(s.T, containsAll(cause, "resourcequotas/first", "resourcequotas/second"))
	o.keelsonctl(undelete+" --exclude quota --include rolebindings", 1, "nothing is written", "an administrator is needed for rolebindings")
	s.has(all+" --ignore-not-found", "{..metadata.name}", "")
	o.keelsonctl(undelete+" --exclude quota,rolebinding/mighty --include rolebinding/harmless", 0)
	s.has(all+" --ignore-not-found", "{..metadata.name}", "settings harmless")
}

// createBoundPVC creates the PVC "data", and a PV with the name of the namespace.
func (s selfService) createBoundPVC(namespace, policy, metadata string) {
	s.create(namespace, fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s}, spec: {storageClassName: %[1]s,
  capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], csi: {driver: example.com, volumeHandle: a}, persistentVolumeReclaimPolicy: %[2]s}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, %[3]s},
  spec: {storageClassName: %[1]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, namespace, policy, metadata))
	s.awaitBound(namespace, "data")
}

// awaitBound keeps changing a PVC until it is bound. After a conflict, the controller would only retry in 15 seconds.
func (o operator) awaitBound(namespace, claim string) {
	o.Helper()
	eventually(o.T, "the binding of a PVC", func() error {
		annotate := fmt.Sprintf("annotate pvc/%s -n %s try=%d --overwrite -o jsonpath={.status.phase}", claim, namespace, time.Now().UnixNano())
		return containsAll(o.kubectl(annotate), "Bound")
	})
}

// serviceNamesHiddenType has ConfigMaps that own Cranes, which the role admin can't list.
func serviceNamesHiddenType(s selfService) {
	const cranes = "cranes.undo.example.com"
	o := s.newOwner("yard", "keelson-past")
	s.create("yard", crdManifest("Crane"))
	awaitCRD(s.T, s.cluster, cranes)
	createOwnerOfCrane := func(name string) {
		s.kubectl("create configmap " + name + " -n yard")
		s.create("yard", "{apiVersion: undo.example.com/v1, kind: Crane, metadata: {name: hidden-"+name+", "+s.owner("v1", "ConfigMap", name, "yard")+"}}")
	}
	wantStop := func(line string) {
		if out := o.keelsonctl(line, 1, "nothing is written", cranes); strings.Contains(out, "hidden-") {
			s.Errorf("%s names a Crane:\n%s", line, out)
		}
	}
	createOwnerOfCrane("tower")
	s.kubectl("create configmap plain -n yard")
	// The garbage collector would take half a minute to learn of the CRD.
	s.kubectl("delete cm/tower cm/plain crane/hidden-tower -n yard --ignore-not-found")
	o.keelsonctl("undelete cm/plain -n yard --apply", 0, "configmaps/plain created")
	o.keelsonctl("undelete crane/tower -n yard", 1, `cannot list resource "cranes"`)
	wantStop("undelete cm/tower -n yard --apply")
	s.has("cm/tower -n yard --ignore-not-found", "{.kind}", "")
	o.keelsonctl("undelete cm/tower -n yard --apply --exclude "+cranes, 0, "configmaps/tower created")

	// A hidden owner that still exists stops nothing.
	s.create("yard", "{apiVersion: undo.example.com/v1, kind: Crane, metadata: {name: boss}}")
	uid := s.kubectl("get crane/boss -n yard -o jsonpath={.metadata.uid}")
	s.create("yard", "{apiVersion: v1, kind: ConfigMap, metadata: {name: load, "+
		"ownerReferences: [{apiVersion: undo.example.com/v1, kind: Crane, name: boss, uid: "+uid+"}]}}")
	s.kubectl("delete cm/load -n yard")
	o.keelsonctl("undelete cm/load -n yard --apply", 0, "configmaps/load created")
	s.has("cm/load -n yard", "{.metadata.ownerReferences[0].uid}", uid)

	// A prune would delete the Crane, and with it the PVC and its disk.
	then := s.now()
	createOwnerOfCrane("jib")
	s.createBoundPVC("yard", "Delete", s.owner("undo.example.com/v1", "Crane", "hidden-jib", "yard"))
	wantStop("revert cm -n yard --apply --prune --to " + then)
	s.has("cm/jib pvc/data -n yard", "{..metadata.name}{..deletionTimestamp}", "jib data")
}

// serviceIsShared has a user who opens more reads than the service runs at a time, and takes none of the answers.
func serviceIsShared(s selfService) {
	hog := s.newOwner("hog", "keelson-past")
	other := s.newOwner("other", "keelson-past")
	for n := range 16 { // more than the buffers on the way hold
		large := newConfigMap(fmt.Sprint("large-", n))
		large.Data = map[string]string{"a": strings.Repeat("a", 900<<10)}
		_, err := s.cluster.Client().CoreV1().ConfigMaps("hog").Create(s.Context(), large, metav1.CreateOptions{})
		check(s.T, err)
	}
	config := configOf(s.T, hog.kubeconfig)
	config.TLSClientConfig = rest.TLSClientConfig{CAFile: pkiFile("ca.crt")}
	config.DisableCompression = true
	client, err := rest.HTTPClientFor(config)
	check(s.T, err)
	ctx, cancel := context.WithTimeout(s.Context(), stepTimeout)
	defer cancel()
	request := service.Request{Namespace: "hog", Query: &versions.Query{Prefix: "/registry", Namespace: "hog", Resource: &configMapKind.Resource}}
	first, err := client.Do(historyCall(ctx, s.T, s.service.URL, request))
	check(s.T, err)
	defer func() { check(s.T, first.Body.Close()) }()
	for range 8 {
		call := historyCall(ctx, s.T, s.service.URL, request)
		go func() {
			if response, err := client.Do(call); err == nil {
				<-ctx.Done()
				_ = response.Body.Close() // it was cancelled
			}
		}()
	}
	for range 3 {
		other.keelsonctl("get sa -n other", 0, "owner")
	}
	// Had the other user waited for a timeout of the open reads, this answer would break off.
	if size, err := io.Copy(io.Discard, first.Body); err != nil || size < 16*900<<10 {
		s.Errorf("the open read has ended after %d bytes: %v", size, err)
	}
}

func serviceEndsOpenCommands(s selfService) {
	var open []*proc.Process
	for _, role := range []string{"keelson-past", "admin"} {
		o := s.newOwner("without-"+role, "keelson-past")
		s.kubectl("create configmap early -n " + o.namespace)
		ui, watch := o.start("ui"), o.start("changes --watch --since 1m")
		url := awaitOutput(s.T, ui, `http://\S+`)
		check(s.T, containsAll(s.get(url+"api/load"), `"newest"`))
		awaitOutput(s.T, watch, "configmaps/early")
		s.kubectl("create configmap late -n " + o.namespace)
		awaitOutput(s.T, watch, "configmaps/late")
		check(s.T, ui.Exited())
		s.kubectl("delete rolebinding " + role + " -n " + o.namespace)
		open = append(open, ui, watch)
	}
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute) // as the manual promises
	defer cancel()
	for _, command := range open {
		select {
		case <-command.Done():
			check(s.T, containsAll(command.Exited().Error(), "exit status 1", "cannot"))
		case <-ctx.Done():
			s.Errorf("%s is still running:\n%s", command.Name(), command.LogTail(10))
		}
	}
}

// start runs a command of the plugin in the owner's namespace, until the test ends.
func (o owner) start(line string) *proc.Process {
	args := append(strings.Fields(line), "-n", o.namespace, "--kubeconfig", o.kubeconfig)
	process, err := proc.Start(proc.Spec{Name: line + " in " + o.namespace, Binary: o.ctl, Args: args, LogPath: filepath.Join(o.TempDir(), "log")})
	check(o.T, err)
	o.Cleanup(func() { check(o.T, process.Kill()) })
	return process
}

// servicePassesOverMember takes the history from the service's own member, and then from all members that run.
func servicePassesOverMember(s selfService) {
	const warning = "another member may have more of the history"
	o := s.newOwner("members", "keelson-past")
	s.kubectl("create configmap settings -n members --from-literal=mode=good")
	s.kubectl("delete cm/settings -n members")
	s.compact()
	members := s.cluster.Store().Members()
	// The first answers may be errors, while the members elect a leader.
	awaitAnswer := func(part string) (out string) {
		eventually(s.T, "an answer", func() error {
			out, _ = o.run("", o.ctl, "undelete", "cm/settings", "-n", "members", "--kubeconfig", o.kubeconfig)
			return containsAll(out, part)
		})
		return out
	}
	s.removeHistory(members[0])
	if out := awaitAnswer("mode: good"); strings.Contains(out, warning) {
		s.Errorf("a complete answer has a warning:\n%s", out)
	}
	s.removeHistory(members[2])
	check(s.T, members[1].Kill())
	awaitAnswer(warning)
	check(s.T, members[1].Start(s.Context()))
	awaitAnswer("mode: good")
}
