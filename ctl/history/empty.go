// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// errEnough ends a read.
var errEnough = errors.New("enough versions")

// known passes every version that the source knows to fn, until fn returns false. An etcd knows the current ones.
func (o *Reader) known(ctx context.Context, s versions.Selection, detail versions.Detail, fn func(versions.Version) bool) (versions.Period, error) {
	pass := func(v versions.Version) error {
		if !fn(v) {
			return errEnough
		}
		return nil
	}
	p, err := o.Source.Read(ctx, versions.Query{Selection: s, Withheld: true, Detail: detail}, pass)
	if errors.Is(err, versions.ErrNoHistory) {
		p, err = o.Source.Read(ctx, versions.Query{Selection: s, Since: versions.Newest, Detail: detail}, pass)
		p.Oldest = p.Since
		p.Named = p.Since
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	return ByName(p), err
}

// anyVersion returns some version that the source knows, without its value. Its Key is empty if there is none.
func (o *Reader) anyVersion(ctx context.Context, s versions.Selection) (found versions.Version, p versions.Period, err error) {
	p, err = o.known(ctx, s, versions.NoValue, func(v versions.Version) bool {
		found = v
		return false
	})
	return found, p, err
}

func denied(err error) bool { return errors.Is(err, rpctypes.ErrPermissionDenied) }

// findPrefix makes sure that the objects are below o.Prefix. If the user has not given it, and the store has just one
// other, it takes that one.
func (o *Reader) findPrefix(ctx context.Context, from source.Source, given bool) error {
	prefixes, err := from.Prefixes(ctx, o.Prefix)
	if denied(err) {
		o.prefixUnchecked = !given
		return nil // a denied read says so itself
	}
	if err != nil {
		return err
	}
	if slices.Contains(prefixes, o.Prefix) {
		o.prefixUnchecked = false
		return nil
	}
	// All objects below the prefix may be deleted.
	v, _, err := o.anyVersion(ctx, versions.Selection{Prefix: o.Prefix})
	nothingVisible := denied(err) && len(prefixes) == 0
	if v.Key != "" || nothingVisible {
		o.prefixUnchecked = v.Key == "" && !given
		return nil
	}
	if err != nil && !denied(err) {
		return err
	}
	shown := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		shown[i] = showPrefix(prefix)
	}
	switch {
	case len(prefixes) == 0:
		o.warnOnce("the store has no Kubernetes objects under the key prefix " + showPrefix(o.Prefix) + ". Check --prefix, " +
			"and that you are reading the right member or snapshot")
	case len(prefixes) == 1 && !given:
		o.warnOnce(fmt.Sprintf("no objects were found under the key prefix %s, so the command is reading with --prefix %s",
			showPrefix(o.Prefix), shown[0]))
		o.Prefix = prefixes[0]
	default:
		const few = 10
		if len(shown) > few {
			shown = append(shown[:few], "and others")
		}
		return fmt.Errorf("no objects were found under the key prefix %s, but the store has objects under %s. "+
			"Pass the value of kube-apiserver's --etcd-prefix with --prefix",
			showPrefix(o.Prefix), strings.Join(shown, ", "))
	}
	return nil
}

func showPrefix(prefix string) string { return cli.Printable("/" + strings.TrimPrefix(prefix, "/")) }

// checkNamespace returns an error if reads have found nothing in a namespace of which the source knows nothing.
func (o *Reader) checkNamespace(ctx context.Context, parts []part) error {
	parts = slices.DeleteFunc(parts, func(p part) bool { return p.Namespace == "" || p.futureOnly })
	if len(parts) == 0 || o.nonEmpty[parts[0].Namespace] || parts[0].Namespace == "default" { // it always exists
		return nil
	}
	namespace := parts[0].Namespace
	namespaces := o.Selection(Reference{Type: manifest.Namespaces})
	selections := []versions.Selection{o.Selection(Reference{manifest.Namespaces, namespace})}
	for _, p := range parts {
		p.Name = ""
		selections = append(selections, p.Selection)
	}
	for _, s := range selections {
		if v, _, err := o.anyVersion(ctx, s); v.Key != "" || err != nil {
			return unlessDenied(err)
		}
	}
	var names []string
	p, err := o.known(ctx, namespaces, versions.NoValue, func(v versions.Version) bool {
		names = append(names, v.Object.Name)
		return true
	})
	if err != nil || len(names) == 0 { // a store for Events alone has no Namespaces
		return unlessDenied(err)
	}
	return fmt.Errorf("there is no namespace %q, and it has not existed at any time since %s%s",
		namespace, Beginning(p), suggest(namespace, names))
}

// unlessDenied drops the error of a check for which the user lacks the permission.
func unlessDenied(err error) error {
	if denied(err) {
		return nil
	}
	return err
}

// checkNames returns an error for a name that no object of the named types has had, if the history goes back as far as
// since. Otherwise the gap is the error, which the command finds.
func (o *Reader) checkNames(ctx context.Context, references []Reference, since versions.Moment) error {
	had := map[string]bool{"": true}
	periods := map[string]versions.Period{}
	for _, r := range references {
		if !had[r.Name] {
			v, p, err := o.anyVersion(ctx, o.Selection(r))
			if err != nil {
				return err
			}
			had[r.Name] = v.Key != ""
			periods[r.Name] = p
		}
	}
	for _, r := range references {
		if had[r.Name] {
			continue
		}
		q := versions.Query{Selection: o.Selection(r), Since: since, Until: since, Withheld: true, Detail: versions.NoValue}
		p, err := o.Source.Read(ctx, q, func(versions.Version) error { return nil })
		if err != nil {
			return err
		}
		if since != (versions.Moment{}) && !ByName(p).Covered() {
			return nil
		}
		o.WarnOfCrowded(periods[r.Name])
		return fmt.Errorf("%s does not exist%s, and has not existed at any time since %s%s",
			r, o.Where(r), Beginning(periods[r.Name]), o.HintOnNamespaces(ctx, r))
	}
	return nil
}

// suggest returns the end of a message that offers the one of names that is nearest to a misspelt name, if one is near.
func suggest(given string, names []string) string {
	if best := nearest(given, names); best != "" {
		return fmt.Sprintf(". Did you mean %q?", best)
	}
	return ""
}

// nearest returns the one of names that is nearest to a misspelt name, or "" if none is near.
func nearest(given string, names []string) string {
	best := ""
	least := min(len(given)/3, 2) + 1
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if max(len(name)-len(given), len(given)-len(name)) >= least {
			continue
		}
		if d := distance(strings.ToLower(given), name); d < least {
			best = name
			least = d
		}
	}
	return best
}

// distance counts the letters that must be added, removed, replaced or swapped to turn a into b.
func distance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
