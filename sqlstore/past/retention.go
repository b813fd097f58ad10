// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/registry"
)

// DefaultRetention is assumed for a history or a snapshot that does not tell its retention. It is the default of the
// releases up to 0.3.0. That of the flag --history-retention also keeps Secrets.
const DefaultRetention = "24h,1GiB,events=0,leases=0,secrets=0"

// Retention says which versions are kept, and for how long after they were replaced. The zero value keeps none.
type Retention struct {
	// Bytes bounds the space of the compressed versions of all resources, with their keys.
	Bytes int64
	// Age is for resources that Resources does not name.
	Age time.Duration
	// Resources has ages by resource and group, as in "pods" or "deployments.apps".
	Resources map[string]time.Duration
}

// KeepAll is for tools that open a store. With another value, they would delete what the member's own retention keeps.
var KeepAll = Retention{Bytes: math.MaxInt64, Age: math.MaxInt64}

// ParseRetention reads a list such as DefaultRetention: an age, a size, and ages by resource. "0" keeps nothing. A
// resource may have any name that kubectl takes for it.
func ParseRetention(text string) (Retention, error) {
	r := Retention{Resources: map[string]time.Duration{}}
	if d, err := cmdline.ParseAge(text); err == nil && d == 0 {
		return r, nil
	}
	for item := range strings.SplitSeq(strings.TrimRight(text, ", \t\r\n"), ",") {
		if err := r.add(strings.TrimSpace(item)); err != nil {
			return r, err
		}
	}
	if r.Age == 0 || r.Bytes == 0 {
		return r, fmt.Errorf("%q needs both an age and a size, such as 24h,1GiB", text)
	}
	return r, nil
}

// add reads one item of the list.
func (r *Retention) add(item string) error {
	name, text, named := strings.Cut(item, "=")
	if !named {
		text = item
	}
	d, err := cmdline.ParseAge(text)
	switch {
	case err == nil && d < 0, named && (err != nil || name == ""):
		return fmt.Errorf("%q is not of the form RESOURCE=AGE, such as pods=72h", item)
	case named:
		n, err := registry.ParseName(name)
		if err != nil {
			return err
		}
		resource := n.String()
		if before, twice := r.Resources[resource]; twice && before != d {
			return fmt.Errorf("the resource %s has two ages, %v and %v. Pass only one", resource, before, d)
		}
		r.Resources[resource] = d
	case err == nil && r.Age != 0: // 30m would pass for a size too
		return fmt.Errorf("%q is a second age, but only one is allowed. If you mean a size, write it with its unit, such as 500MiB", item)
	case err == nil && d == 0:
		return fmt.Errorf("%q turns the object history off, so it cannot be combined with other values", item)
	case err == nil:
		r.Age = d
	default:
		size, err := humanize.ParseBytes(item)
		if err != nil || size == 0 || size > 1<<62 || r.Bytes != 0 {
			return fmt.Errorf("%q is neither an age nor a size. Pass a list such as 24h,1GiB,events=0,leases=0", item)
		}
		r.Bytes = int64(size)
	}
	return nil
}

// On says whether any version is kept.
func (r *Retention) On() bool { return r.Bytes > 0 }

// Of returns how long the versions of a resource are kept; 0: not at all.
func (r *Retention) Of(resource string) time.Duration {
	if !r.On() || resource == "" {
		return 0
	}
	// Only the definition of a custom resource knows its plural, so the list may have its kind instead.
	plural, _, _ := strings.Cut(resource, ".")
	for _, group := range [...]string{resource[len(plural):], ""} {
		for _, word := range registry.Words(plural) {
			if d, ok := r.Resources[word+group]; ok && !meansBuiltin(word+group, resource) {
				return d
			}
		}
	}
	return r.Age
}

// meansBuiltin says whether a name is that of a built-in resource, and not of another one with the same plural.
func meansBuiltin(name, other string) bool {
	if name == other {
		return false
	}
	_, isBuiltin := registry.SplitName(name).Builtin()
	return isBuiltin
}

// longest returns the longest age of any resource.
func (r *Retention) longest() time.Duration {
	longest := r.Age
	for _, age := range r.Resources {
		longest = max(longest, age)
	}
	return longest
}

// Shorter says whether versions of a resource are kept for a shorter time than those of most others.
func (r *Retention) Shorter(resource string) bool { return r.Of(resource) < r.Age }

// ResourceOf returns the resource of a key, with its API group: "deployments.apps". It is "" for a key that no object
// of Kubernetes has.
func ResourceOf(key string) string {
	k, _ := registry.Parse(key)
	return nameOf(k)
}

func nameOf(k registry.Key) string { return registry.Name{Word: k.Resource, Group: k.Group}.String() }

// ResourceOfRange returns the resource of a key, or of the keys that begin with the key of a resource or namespace,
// which ends with a slash. If the keys belong to several resources, it returns the name of none of them, or "".
func ResourceOfRange(key []byte) string { return resourceBelow(key, "x") }

// hasSeveral says whether the keys that begin with a key can belong to several resources.
func hasSeveral(key []byte) bool {
	resource := resourceBelow(key, "x")
	return strings.HasSuffix(string(key), "/") && (resource == "" || resource != resourceBelow(key, "y"))
}

// resourceBelow returns the resource of a key, or else of the key with a name in place of each missing part.
func resourceBelow(key []byte, name string) string {
	resource := ResourceOf(string(key))
	if resource != "" {
		return resource
	}
	for _, rest := range []string{name, name + "/" + name} { // a name, or a namespace and a name
		object := string(key) + rest
		k, _ := registry.Parse(object)
		// Parse takes /registry/deployments/x for an unknown resource, whose keys are different, and
		// /kubernetes.io/deployments/x for a custom one, without a prefix.
		if k.Prefix != "" && k.String() == object {
			return nameOf(k)
		}
		resource = cmp.Or(resource, nameOf(k))
	}
	return resource
}
