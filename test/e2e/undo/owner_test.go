// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
)

// This file has the rounds in which the owner of a namespace runs the undo, through "keelsonctl serve --delegate".

const (
	// lastNoisySeed is the last seed of a round. All later seeds have an owner.
	lastNoisySeed = 200_000
	ownerStream   = 52
)

// serveHistory installs the roles of the manifests, and runs the service until the test ends.
func (p *plane) serveHistory(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	admin := "--kubeconfig=" + p.cluster.Kubeconfig()
	apply := exec.CommandContext(ctx, p.kubectl, admin, "--cache-dir="+t.TempDir(), "apply", "-f", "../../../manifests/history/rbac.yaml")
	if out, err := apply.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", apply, err, out)
	}
	cert, key, ca := p.cluster.ServingFiles()
	args := append(p.cluster.Store().MemberFlags(), admin, "--delegate", "--serve-secrets", "--listen=127.0.0.1:0",
		"--tls-cert-file="+cert, "--tls-private-key-file="+key)
	service, err := controlplane.ServePast(ctx, p.tool, p.dir, args...)
	must(t, err)
	t.Cleanup(func() { must(t, service.Stop(context.WithoutCancel(t.Context()))) })
	p.serviceFlags = []string{"--history-server", service.URL, "--history-ca-file", ca}
}

// owner is the user who has the role admin in a seed's namespace.
type owner struct {
	kubeconfig                        string
	hasCustomResources, hasOldSecrets bool
	// wide is the command for the whole namespace.
	wide verb
}

// drawOwner replaces the administrator's commands.
func (s *seed) drawOwner(random *rand.Rand) {
	s.owner = &owner{hasCustomResources: random.IntN(2) == 0, hasOldSecrets: random.IntN(6) > 0}
	if s.incident.name == addDeployer { // or the deployer would stay, and create what the owner prunes
		s.owner.hasCustomResources = true
	}
	s.owner.wide = []verb{revertNamespace, pruneNamespace, undeleteInNamespace}[random.IntN(3)]
	s.narrow = []verb{none, revertNamed, undeleteNamed}[random.IntN(3)]
	switch {
	case slices.Contains(s.incident.narrow, revertBy):
		s.narrow = revertByInNamespace
		s.repair = nil
	case slices.Equal(s.incident.narrow, []verb{pruneNamespace}): // no other command meets its obstacle
		s.owner.wide = pruneNamespace
	case slices.Contains(s.incident.narrow, undeleteNamespace) && random.IntN(2) == 0:
		s.repair = &repairs[1] // which gives the owner a new namespace of that name
	}
}

// installOwner binds the owner's roles. It also gives a Service a dependent that only some owners may list.
func (s *seed) installOwner() {
	var err error
	s.owner.kubeconfig, err = s.plane.cluster.AddUser(s.name)
	must(s.t, err)
	s.bindOwner()
	// The owner has neither the right to write a quota, nor all rights of cluster-admin.
	s.guestRole = pick(s, "view", "cluster-admin")
	s.grant(s.binding("ClusterRole", s.guestRole, "guest"))
	s.grant(manifest("v1", "ResourceQuota", s.in(quotas, "quota"), "spec: {hard: {replicationcontrollers: '5'}}"))
	s.createAsOperator(s.ownedBy(s.allocation("web-address", "192.0.2.5"), s.in(services, "web")))
}

func (s *seed) bindOwner() {
	s.grant(s.binding("ClusterRole", "admin", s.name))
	s.grant(s.binding("ClusterRole", "keelson-past", s.name))
	if s.owner.hasOldSecrets {
		s.grant(s.binding("ClusterRole", "keelson-past-secrets", s.name))
	}
	if s.owner.hasCustomResources {
		const rules = "rules: [{apiGroups: [%s, %s, %s.example.com], resources: ['*'], verbs: ['*']}]"
		s.grant(manifest(rbac, "Role", s.in("", "custom"), rules, sharedGroup, fluxGroup, s.name))
		s.grant(s.binding("Role", "custom", s.name))
	}
}

// grant writes an object of the administrator's. It is not part of the bundle, so an uninstall leaves it.
func (s *seed) grant(o object) {
	s.roles[keyOf(o)] = declared
	s.as(creator).create(o)
}

func (s *seed) binding(kind, role, user string) object {
	return manifest(rbac, "RoleBinding", s.in("", role),
		"roleRef: {apiGroup: rbac.authorization.k8s.io, kind: %s, name: %s}, subjects: [{kind: User, name: %s}]", kind, role, user)
}

// ownedBy names no controller, or an undo would leave the object to that controller.
func (s *seed) ownedBy(o object, k key) object {
	parent, err := s.as("").resource(k).Get(s.t.Context(), k.name, metav1.GetOptions{})
	must(s.t, err)
	o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "v1", Kind: parent.GetKind(), Name: k.name, UID: parent.GetUID()}})
	return o
}

// isOpen says whether the owner may read the past of an object.
func (s *seed) isOpen(k key) bool {
	switch {
	case k.namespace != s.name:
		return k == key{namespaces, "", s.name}
	case strings.HasSuffix(k.resource, ".example.com"), k.resource == helmReleases:
		return s.owner.hasCustomResources
	}
	return k.resource != secrets || s.owner.hasOldSecrets
}

// adminIncidents often need an administrator.
var adminIncidents = []incident{
	incidentNamed("delete the namespace"),
	{name: "delete the quota", do: func(s *seed) { s.as(s.tool).delete(s.in(quotas, "quota"), s.in(configMaps, "extra")) }},
	incidentNamed("rescued disk"),
	{name: "delete the definition", do: func(s *seed) { s.as(s.tool).delete(key{crds, "", s.widgets}) }},
	{name: "new owner of a record", do: (*seed).addOwnerOfRecord, narrow: []verb{pruneNamespace}, keepsBundle: true},
	{name: "revoke a binding", do: func(s *seed) { s.as(s.tool).delete(s.in(roleBindings, s.guestRole)) }, keepsBundle: true},
}

func incidentNamed(name string) incident {
	return incidents[slices.IndexFunc(incidents, func(i incident) bool { return i.name == name })]
}

// ownerIncidents returns the incidents of a round. Most of them stay inside the namespace.
func ownerIncidents(round uint64) (all []incident) {
	for _, name := range []string{"delete objects", "upgrade", "bad controller", "uninstall", "delete objects"} {
		all = append(all, incidentNamed(name))
	}
	nth := func(of []incident, n uint64) incident { return of[n%uint64(len(of))] }
	return append(all, nth(hardIncidents, round), nth(adminIncidents, 2*round), nth(adminIncidents, 2*round+1))
}

// addOwnerOfRecord adds an object whose deletion would take a custom resource with it.
func (s *seed) addOwnerOfRecord() {
	added := s.deploy(manifest("v1", "ConfigMap", s.in(configMaps, "added"), "data: {a: b}"))
	s.deploy(s.ownedBy(s.allocation("added", "192.0.2.6"), keyOf(added)))
}

// undoAsOwners runs each owner's narrow command, and then the one for the whole namespace.
func (r *round) undoAsOwners(now dump) {
	var narrow, wide []*command
	for _, s := range r.seeds {
		c := &command{verb: s.narrow, seeds: []*seed{s}, owner: s.owner, named: s.toName(now)}
		if c.verb == revertByInNamespace || len(c.named) > 0 {
			narrow = append(narrow, c)
		}
		wide = append(wide, s.ownersCommand())
	}
	r.undo(r.undo(now, narrow...), wide...)
}

func (s *seed) ownersCommand() *command {
	return &command{verb: s.owner.wide, seeds: []*seed{s}, owner: s.owner}
}

// toName returns the objects that the narrow command names. The owner names only what the incident has hit.
func (s *seed) toName(now dump) (named []key) {
	takesNames := s.narrow == revertNamed || s.narrow == undeleteNamed
	if !takesNames || !s.keepsNamespace(now) {
		return nil
	}
	if s.incident.named != nil {
		k := s.incident.named(s)
		isPossible := (s.owner == nil || s.isOpen(k)) && (s.narrow == revertNamed || now[k] == nil)
		return slices.DeleteFunc([]key{k}, func(key) bool { return !isPossible })
	}
	for _, k := range []key{s.in(configMaps, "extra"), s.in(secrets, "login-1"), s.in(services, "web"), s.in(deployments, "worker")} {
		isHit := change(now[k], s.beforeIncident[k]) != ""
		if s.narrow == undeleteNamed {
			isHit = now[k] == nil
		}
		if isHit {
			named = append(named, k)
		}
	}
	return named
}
