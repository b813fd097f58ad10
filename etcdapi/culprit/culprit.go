// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"keelson.io/keelson/registry"
)

// Kind says why something is a culprit.
type Kind string

// The kinds of culprits: see the package's comment.
const (
	Quota Kind = "quota"
	Limit Kind = "limit"
	Loop  Kind = "loop"
)

// Culprit is a consumer, the subject of a limit, or an object.
type Culprit struct {
	Kind Kind
	Name string
	// Bytes are those of the newest versions, and HistoryBytes those of the older ones that are not compacted yet.
	Bytes, HistoryBytes int64
	// UsedBytes of LimitBytes are in use: of the store's quota, or of the limit. Both are 0 for a loop.
	UsedBytes, LimitBytes int64
	// WritesPerSecond is known only for a loop.
	WritesPerSecond float64
	// Refused says that the quota refuses its growth now.
	Refused bool

	// resource is Name without the object, the namespace and the prefix. It is empty for a limit.
	resource string
	keys     keys
	survey   *survey
}

// objectName names the object of a key, in the words of quota.Consumer.
func objectName(key string) string {
	k, _ := registry.Parse(key) // isObject has parsed it
	name := resourceName(k)
	if k.Name != "" {
		name += "/" + k.Name
	}
	if k.Namespace != "" {
		name += " in namespace " + k.Namespace
	}
	if k.Prefix != "" && k.Prefix != "/registry" {
		name += " below " + k.Prefix
	}
	return name
}

// resourceName names the resource of a key as kubectl does.
func resourceName(k registry.Key) string { return strings.TrimSuffix(k.Resource+"."+k.Group, ".") }

// Managers returns the field managers that have written most of the culprit's bytes, the one with the most first.
func (c *Culprit) Managers() []string { return c.survey.managers }

// Within says whether a range has all keys of the culprit. key and end are as in etcd's requests.
func (c *Culprit) Within(key, end []byte) bool {
	first := c.survey.first
	last := c.survey.last
	switch {
	case first == "": // the keys are not known
		return string(key) == "\x00" && string(end) == "\x00"
	case len(end) == 0:
		return first == string(key) && last == first
	case string(end) == "\x00": // the range has no end
		return first >= string(key)
	}
	return first >= string(key) && last < string(end)
}

// byHistory says that rewrites take the space, rather than objects.
func (c *Culprit) byHistory() bool { return c.Kind == Loop || c.HistoryBytes > c.Bytes }

// Text says what is wrong.
func (c *Culprit) Text() string {
	size := func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
	used := fmt.Sprintf("%s in objects and %s in history", size(c.Bytes), size(c.HistoryBytes))
	var text string
	switch c.Kind {
	case Quota:
		text = fmt.Sprintf("the store is %d%% full, filled by %s: %s", 100*c.UsedBytes/c.LimitBytes, c.Name, used)
	case Limit:
		text = fmt.Sprintf("%s uses %d%% of its limit of %s: %s", c.Name, 100*c.UsedBytes/c.LimitBytes, size(c.LimitBytes), used)
	case Loop:
		text = fmt.Sprintf("%s is rewritten %.1f times a second, and has %s of history", c.Name, c.WritesPerSecond, size(c.HistoryBytes))
	}
	if c.Kind != Loop && c.survey.rewritten != "" {
		text += ", most of it in " + objectName(c.survey.rewritten)
	}
	switch {
	case len(c.Managers()) > 0:
		text += "; written by " + strings.Join(c.Managers(), ", ")
	case c.survey.encrypted:
		text += "; its field managers are unknown because the objects are encrypted"
	}
	if c.Refused {
		text += "; writes that make it grow are rejected"
	}
	return text
}

// Advice says what to do.
func (c *Culprit) Advice() string {
	const loop = "Stop the controller that rewrites in a loop. If two controllers undo each other's changes, stop one of them. " +
		"keelsonctl history shows what changes in an object."
	advice := "Stop whatever creates these objects, and delete the objects that are not needed. " +
		"Deleting works even when the quota is reached."
	if c.byHistory() {
		advice = loop + " The next two compactions then free the space of the history."
	}
	if c.keys == (keys{}) {
		advice = "These keys do not belong to Kubernetes. Delete the keys that are not needed, and compact the history."
	}
	if len(c.Managers()) == 0 && c.survey.encrypted {
		advice += " To see the field managers, run kubectl get --show-managed-fields -o yaml."
	}
	switch c.Kind {
	case Quota:
		advice += " If the space is needed, raise --quota-backend-bytes."
	case Limit:
		advice += " If the space is needed, raise the limit in --quota-limits."
	}
	return advice
}
