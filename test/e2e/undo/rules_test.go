// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// comparison compares the dumps from before and after some commands that ran at the same time.
type comparison struct {
	*round
	commands  []*command
	pre, post dump

	violations []string
	events     []string
}

func compareKeys(a, b key) int { return strings.Compare(a.String(), b.String()) }

func (t *comparison) addViolation(k key, format string, args ...any) {
	t.violations = append(t.violations, fmt.Sprintf("%s: %s", k, fmt.Sprintf(format, args...)))
}

// keys returns all objects that are checked one by one.
func (t *comparison) keys() []key {
	all := map[key]bool{}
	for _, d := range []dump{t.before, t.beforeIncident, t.pre, t.post} {
		for k, o := range d {
			if !isDerived(k, o) {
				all[k] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(all), compareKeys)
}

// commandFor returns the seed of an object and its command. They are nil if no command is meant for it.
func (t *comparison) commandFor(k key) (*seed, *command) {
	for _, c := range t.commands {
		if i := slices.IndexFunc(c.seeds, func(s *seed) bool { return s.name == k.seed() }); i >= 0 {
			return c.seeds[i], c
		}
	}
	return nil, nil
}

// covers says whether a command may write an object of its seeds. A named object comes back with its dependents,
// and with what it needs or has deployed.
func (t *comparison) covers(c *command, k key) bool {
	switch {
	case c.excludes(k):
		return false
	case c.owner != nil && !c.seeds[0].isOpen(k):
		return false
	}
	isNamed := func(named key) bool {
		return named == k || owns(t.beforeIncident[named], t.beforeIncident[k]) || t.comesWith(named, k)
	}
	return c.named == nil || slices.ContainsFunc(c.named, isNamed)
}

// checkWaiting wants no write while a Release waits for its operator, and a message that names the finalizer.
func (t *comparison) checkWaiting() {
	for _, c := range t.commands {
		isNamed := strings.Contains(c.stderr.String(), "waits for the finalizer "+finalizer)
		if c.owner != nil && !c.owner.hasCustomResources { // who may only learn the type
			isNamed = c.says(releases)
		}
		if c.code != 1 || !c.wroteNothing() || !isNamed {
			t.violations = append(t.violations, c.line+" does not stop at the finalizer")
		}
	}
	for _, k := range t.keys() {
		if what := change(t.post[k], t.pre[k]); what != "" {
			t.addViolation(k, "a finalizer waits, but %s", what)
		}
	}
	t.events = append(t.events, "stop: a finalizer waits")
	t.checkWorking()
}

// checkStop wants a cause for each stop, and no write where the command says that it has made none.
func (t *comparison) checkStop() {
	for _, c := range t.commands {
		t.checkReport(c)
		if c.code != 1 {
			t.violations = append(t.violations, c.line+" has stopped, and the exit code hides that")
		}
	}
	for _, k := range t.keys() {
		if _, c := t.commandFor(k); c != nil && c.wroteNothing() && change(t.post[k], t.pre[k]) != "" {
			t.addViolation(k, "the plan has stopped, but %s", change(t.post[k], t.pre[k]))
		}
	}
	event := "stop: an obstacle"
	if t.lacksBackups {
		event = "stop: a Secret is lost"
	}
	t.events = append(t.events, event)
	t.checkWorking()
}

// checkQuestion wants no write before the person has agreed, and no question about anything but lost access.
func (t *comparison) checkQuestion() {
	for _, c := range t.commands {
		if c.code != 1 || !c.wroteNothing() {
			t.violations = append(t.violations, c.line+" asks for consent, and does not stop")
		}
		for _, r := range c.rows {
			if k := r.key(); r.Question != "" && (!isAccess(k) || change(t.pre[k], t.before[k]) == "") {
				t.addViolation(k, "the command asks about it, although no access was revoked")
			}
		}
	}
	for _, k := range t.keys() {
		if _, c := t.commandFor(k); c != nil && change(t.post[k], t.pre[k]) != "" {
			t.addViolation(k, "the person has not agreed yet, but %s", change(t.post[k], t.pre[k]))
		}
	}
	t.events = append(t.events, "stop: access needs consent")
}

func isAccess(k key) bool { return strings.HasSuffix(k.resource, ".rbac.authorization.k8s.io") }

// checkConsent wants the person to have named each role and binding that is back, unless it went with its namespace
// or with the workloads that it is for. Each change of one takes a permission away.
func (t *comparison) checkConsent() {
	for k, o := range t.post {
		s, c := t.commandFor(k)
		if c == nil || k.namespace == s.name && !s.keepsNamespace(t.pre) {
			continue
		}
		isBack := isAccess(k) && change(o, t.pre[k]) != ""
		account := s.in("serviceaccounts", "app") // an earlier command may have restored it
		lostAccount := t.pre[account] == nil || t.pre[account].GetUID() != t.before[account].GetUID()
		wentWithWorkloads := k.name == s.name+"-guest" && lostAccount
		if isBack && !wentWithWorkloads && !strings.Contains(c.consent, k.resource+"/"+k.name) {
			t.addViolation(k, "it is back without the person's consent")
		}
	}
}

// checkFirstRun checks rules 1, 2, 4, 5 and 6.
func (t *comparison) checkFirstRun() {
	for _, k := range t.keys() {
		s, c := t.commandFor(k)
		var wanted []map[string]any
		if c != nil && t.covers(c, k) {
			wanted = t.wanted(s, c.verb, k)
		}
		if wanted == nil {
			if what := change(t.post[k], t.pre[k]); what != "" {
				t.addViolation(k, "the undo has to leave it alone, but %s", what)
			}
			continue
		}
		got := t.comparable(k, t.post[k])
		isEmptied := t.hasLostDisk(k) && t.pre[k] == nil && t.post[k] != nil
		isTold := c.code == 1 && c.explains(k)
		switch {
		case isEmptied && !isTold:
			t.addViolation(k, "it is back without its data, and the exit code or the report hides that")
		case slices.ContainsFunc(wanted, func(w map[string]any) bool { return difference(got, w) == "" }):
			t.note(s, c.verb, k)
		case k == s.obstacle && c.says("admission control sets") && hasAll(got, wanted[0]):
			t.events = append(t.events, "way out: "+s.incident.name)
		case !isTold:
			t.addViolation(k, "%s, and the exit code or the report hides that", difference(got, wanted[0]))
		case !t.isObstructed(s, c.verb, k):
			t.addViolation(k, "%s, although nothing stands in the way", difference(got, wanted[0]))
		case slices.Contains(s.replaced, k):
			t.events = append(t.events, "way out: a repair")
		case k.resource == secrets:
			t.events = append(t.events, "way out: a Secret is lost")
		default:
			t.events = append(t.events, "way out: "+s.incident.name)
		}
	}
	for _, c := range t.commands {
		t.checkReport(c)
		t.checkHint(c)
	}
	t.checkVerdict()
	t.checkConsent()
	t.checkNewPods()
	t.checkPods()
	t.checkFiles()
	t.checkWorking()
}

// hasAll says whether a content has all fields of another one. Admission control may have added more.
func hasAll(got, wanted map[string]any) bool {
	for at, value := range wanted {
		if got[at] != value {
			return false
		}
	}
	return true
}

// checkSecondRun checks rule 3.
func (t *comparison) checkSecondRun() {
	for _, k := range t.keys() {
		if what := change(t.post[k], t.pre[k]); what != "" {
			t.addViolation(k, "after a second run, %s", what)
		}
	}
	for _, c := range t.commands {
		t.checkReport(c)
		for _, r := range c.rows {
			isUndoneByAdmission := strings.Contains(r.Reason, "admission control sets")
			if slices.Contains([]string{"created", "reverted", "pruned"}, r.Result) && !isUndoneByAdmission {
				t.addViolation(r.key(), "a second run says that it is %s", r.Result)
			}
		}
	}
	t.checkPods()
	t.checkFiles()
	t.checkWorking()
}

// wanted returns the contents that an object may have after a command, or nil if it must not be touched.
func (t *comparison) wanted(s *seed, v verb, k key) []map[string]any {
	contents := func(objects ...object) (all []map[string]any) {
		for _, o := range objects {
			all = append(all, t.comparable(k, o))
		}
		return all
	}
	before := t.before[k]
	beforeIncident := t.beforeIncident[k]
	now := t.pre[k]
	deleted := beforeIncident != nil && t.pre.existing(k) == nil
	wide := slices.Contains(wideVerbs, v)
	isRetainedVolume := k.resource == volumes && isRetained(beforeIncident)
	isOutOfScope := !wide && k.namespace != s.name && k.resource != namespaces
	isInDeletedFile := s.incident.name == "delete -f" && k.resource != namespaces
	isReplaced := (v == undeleteSince || v == undeleteInNamespace) && slices.Contains(s.replaced, k)
	isNeededByOthers := isRetainedVolume || k.resource == crds
	mayPrune := v.prunes() && k.resource != pvcs
	isNewAndStays := before == nil && !mayPrune
	switch {
	case v == revertBy, v == revertByInNamespace && !isOutOfScope:
		return t.wantedBy(s, k)
	case deleted && isNeededByOthers:
		if wide {
			return contents(beforeIncident)
		}
		return contents(beforeIncident, nil) // the objects that need it tell whether it is missed
	case s.roles[k] == record, isOutOfScope:
		return nil
	case deleted && v == undeleteNamespace && isInDeletedFile:
		return contents(beforeIncident, nil) // it may have gone before its namespace: see checkHint
	case deleted, isReplaced:
		return contents(beforeIncident)
	case s.roles[k] == kept, v.undeletes(), isNewAndStays:
		return nil
	}
	wanted := contents(before)
	if s.scaled && k == s.in(deployments, "web") {
		wanted[0]["spec.replicas"] = field[int64](now, "spec.replicas")
	}
	if k == s.certificate() {
		wanted[0]["data.cert"] = s.issued()
	}
	return wanted
}

// wantedBy takes out the writes of the bad controller, and keeps those of the person and of the autoscaler.
func (t *comparison) wantedBy(s *seed, k key) []map[string]any {
	if s.roles[k] != declared || k == s.certificate() {
		return nil
	}
	wanted := content(t.before[k])
	switch k {
	case s.in(configMaps, "settings"):
		wanted["data.port"] = "6432"
	case s.in(deployments, "web"):
		wanted["spec.replicas"] = field[int64](t.pre[k], "spec.replicas")
	}
	return []map[string]any{wanted}
}

// isLost says whether the incident has destroyed a disk.
func (t *comparison) isLost(volume key) bool {
	return t.beforeIncident[volume] != nil && !isRetained(t.beforeIncident[volume]) && t.pre[volume] == nil
}

func (t *comparison) hasLostDisk(k key) bool {
	return k.resource == pvcs && t.isLost(key{volumes, "", k.namespace + "-" + k.name})
}

// comparable is content. A PVC whose disk is lost comes back without a volume.
func (t *comparison) comparable(k key, o object) map[string]any {
	c := content(o)
	if c != nil && t.hasLostDisk(k) {
		delete(c, "spec.volumeName")
		delete(c, "bound")
	}
	return c
}

// isObstructed says whether a command has reason to fail for an object.
func (t *comparison) isObstructed(s *seed, v verb, k key) bool {
	lacksCRD := v == undeleteNamespace && k.resource == s.widgets && t.pre[key{crds, "", s.widgets}] == nil
	isLost := t.lacksBackups && k.resource == secrets
	// These commands don't change a replaced object.
	isReplaced := (v.undeletes() || v == revertNamed) && slices.Contains(s.replaced, k)
	isClosed := s.owner != nil && !s.isOpen(k) && k.resource == secrets && change(t.pre[k], t.before[k]) != ""
	return k == s.obstacle || slices.Contains(s.spoiled, k) || lacksCRD || isLost || isReplaced || isClosed || t.hasLostDisk(k)
}

// checkReport reports a failure without a cause.
func (t *comparison) checkReport(c *command) {
	caused := false
	for _, r := range c.rows {
		s, meant := t.commandFor(r.key())
		isObstructed := meant == c && t.isObstructed(s, c.verb, r.key())
		caused = caused || isObstructed
		mayFail := isObstructed && !t.hasLostDisk(r.key())
		if r.Result == "failed" && !mayFail {
			t.addViolation(r.key(), "it has failed, although nothing stands in the way: %s", r.Reason)
		}
	}
	findsNothing := c.verb.undeletes() && len(c.rows) > 0 && !slices.ContainsFunc(c.rows, func(r row) bool { return r.Result != "left out" })
	isExpectedFailure := c.code == 1 && (caused || findsNothing)
	if c.code != 0 && !isExpectedFailure {
		t.violations = append(t.violations, fmt.Sprintf("%s: the exit code is %d, although nothing stands in the way", c.line, c.code))
	}
}

// checkHint wants a narrow command to point to the wide one if deleted objects of its namespace are still missing.
func (t *comparison) checkHint(c *command) {
	if c.verb != undeleteNamespace && c.verb != undeleteNamespaceSince {
		return
	}
	s := c.seeds[0]
	missing := slices.IndexFunc(s.bundle, func(k key) bool {
		isMissing := s.roles[k] == declared && t.post[k] == nil && k.namespace == s.name
		return isMissing && !t.isObstructed(s, c.verb, k) && !c.excludes(k)
	})
	switch {
	case missing < 0:
	case strings.Contains(c.stderr.String(), "--since"):
		t.events = append(t.events, "undo: points to a wider command")
	default:
		t.addViolation(s.bundle[missing], "it is still deleted, and %q does not say how to get it", c.line)
	}
}

// checkPods looks at what the controllers have made of the workloads. One that the undo has not changed keeps its
// Pods. One that is as before has the images of before.
func (t *comparison) checkPods() {
	describe := func(d dump, workload key, one func(object) string) string {
		var all []string
		for _, pod := range d.podsOf(workload) {
			all = append(all, one(pod))
		}
		return strings.Join(all, " ")
	}
	uid := func(pod object) string { return pod.GetName() + "=" + string(pod.GetUID()) }
	image := func(pod object) string { return field[string](item(field[[]any](pod, "spec.containers")[0]), "image") }
	for k, o := range t.post {
		if k.resource != deployments && k.resource != statefulSets && k.resource != jobs {
			continue
		}
		if change(o, t.pre[k]) == "" {
			if got, want := describe(t.post, k, uid), describe(t.pre, k, uid); got != want {
				t.addViolation(k, "its Pods were %s, and are %s", want, got)
			}
		} else if difference(content(o), content(t.before[k])) == "" {
			if got, want := describe(t.post, k, image), describe(t.before, k, image); got != want {
				t.addViolation(k, "the images of its Pods were %s, and are %s", want, got)
			}
		}
	}
}

func (t *comparison) checkFiles() {
	for _, s := range t.seeds {
		for volume, file := range s.files {
			if _, err := os.Stat(file); err != nil && !t.isLost(volume) {
				t.addViolation(volume, "its file is gone: %v", err)
			}
		}
	}
}

// note counts what an undo has achieved for an object.
func (t *comparison) note(s *seed, v verb, k key) {
	pre := t.pre[k]
	post := t.post[k]
	resource := strings.Replace(k.resource, s.name+".", "", 1)
	switch {
	case pre == nil && post != nil && s.roles[k] == kept:
		t.events = append(t.events, "back with its container: "+resource)
		if t.before[k] == nil && !v.undeletes() {
			t.events = append(t.events, "undo: revert brings a younger record back")
		}
	case pre == nil && post != nil:
		t.events = append(t.events, "back: "+resource)
		if k.resource == pvcs && field[string](post, "status.phase") == "Bound" {
			t.events = append(t.events, "undo: a claim has its disk again")
		}
		if k.resource == secrets {
			t.events = append(t.events, "undo: a Secret is back from the "+t.secretsIn)
		}
	case pre != nil && post == nil:
		t.events = append(t.events, "pruned: "+resource)
	case change(post, pre) != "":
		t.events = append(t.events, "reverted: "+resource)
	}
}
