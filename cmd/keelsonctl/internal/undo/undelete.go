// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/history"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/internal/render"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// NewUndeleteCommand returns the command undelete.
func NewUndeleteCommand(a *cli.Env) *cobra.Command {
	u := &undelete{Reader: &history.Reader{Env: a}, format: render.Format{Format: cli.FormatYAML}}
	cmd := &cobra.Command{
		Use:   "undelete TYPE[/NAME]...",
		Short: "Print the manifests of deleted objects, to create them again",
		Long: `Print the manifests of deleted objects, to create them again with kubectl. An object is
printed as it last was. A namespace is printed with everything that was in it when its
deletion began. With --since, objects that were deleted earlier count, too.

With --snapshot, all objects of the snapshot count as deleted. "kubectl create" leaves those
that exist as they are, but "kubectl apply" would set them back to their old state.

Definitions of custom resources and namespaces come first. Objects that a controller
creates again, such as the pods of a Deployment, are left out. So is what has ended and
would run again, such as a Job. Secrets are left out, too, unless --reveal is given. By
default, the members forget a deleted Secret after some minutes: take it from a snapshot
then.

kubectl can't create custom resources in the same run as their definition. If that
happens, repeat the command: it prints only what is still missing.` + history.SourcesHelp,
		Example: `  keelsonctl undelete ns/shop --reveal | kubectl create -f -
  keelsonctl undelete deploy/web -n shop --since 1h`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return u.run(cmd.Context(), args) },
	}
	cmd.Flags().VarP(&u.format, "output", "o", "Output format: yaml, json or name.")
	cmd.Flags().StringVar(&u.since, "since", "", "Moment after which the objects were deleted: "+moment.Help+".")
	u.AddFlags(cmd)
	return cmd
}

// undelete is the command.
type undelete struct {
	*history.Reader
	format render.Format
	since  string
	after  versions.Moment // that since names
}

func (u *undelete) run(ctx context.Context, args []string) (err error) {
	if u.format.Format != cli.FormatYAML && u.format.Format != cli.FormatJSON && u.format.Format != render.FormatName {
		return errors.New("the format must be one of yaml, json, name")
	}
	otherwise := versions.Moment{}
	if u.From.Snapshot != "" {
		otherwise = versions.Newest
	}
	if u.after, err = moment.Parse("since", u.since, otherwise); err != nil {
		return err
	}
	references, err := u.References(ctx, args)
	if err != nil {
		return err
	}
	deleted := map[string]versions.Version{}
	for _, r := range references {
		selections, after := []versions.Selection{u.Selection(r)}, u.after
		what, namespace, pick := r.String(), u.Namespace, slices.Max[[]int64]
		if r.Resource == manifest.Namespaces.Resource && r.Name != "" {
			if after == (versions.Moment{}) {
				if after, err = u.endOf(ctx, r); err != nil {
					return err
				}
			}
			if selections, err = u.InNamespace(ctx, r.Name, after); err != nil {
				return err
			}
			selections = history.Lasting(selections)
			what, namespace, pick = "TYPE", r.Name, slices.Min // before the first object was deleted with the namespace
		}
		found, again, err := u.deleted(ctx, after, selections...)
		switch {
		case err != nil:
			return err
		case len(found) > 0:
		case u.From.Snapshot != "":
			fmt.Fprintf(u.Err, "%s: the snapshot has no such object%s\n", r, u.Where(r))
		case len(again) > 0:
			fmt.Fprintf(u.Err, "%s: what was deleted%s exists again: "+
				"\"keelsonctl get %s --namespace=%s --at rev:%d\" shows it as it was\n",
				r, u.Where(r), what, namespace, pick(again)-1)
		default:
			fmt.Fprintf(u.Err, "%s: the history has no deletion%s: if it was earlier, give --snapshot\n", r, u.Where(r))
		}
		maps.Copy(deleted, found)
	}
	if err := u.addNeeded(ctx, deleted); err != nil {
		return err
	}
	served, err := u.served(ctx, deleted)
	if err != nil {
		return err
	}
	return u.show(slices.SortedFunc(maps.Values(deleted), func(a, b versions.Version) int {
		return cmp.Or(
			cmp.Compare(manifest.Order(a.Object.Group, a.Object.Resource), manifest.Order(b.Object.Group, b.Object.Resource)),
			cmp.Compare(a.Key, b.Key),
		)
	}), served)
}

// endOf returns the moment at which the last deletion of a namespace began. It is the oldest one if the namespace was
// not deleted. The user is told how the objects of an earlier deletion come back, too. kube-apiserver marks a namespace
// before it deletes the objects.
func (u *undelete) endOf(ctx context.Context, namespace history.Reference) (versions.Moment, error) {
	var all []versions.Version
	p, err := u.Source.Read(ctx, versions.Query{Selection: u.Selection(namespace)}, func(v versions.Version) error {
		all = append(all, v)
		return nil
	})
	slices.SortFunc(all, func(a, b versions.Version) int { return cmp.Compare(a.Revision, b.Revision) })
	var end, earlier versions.Moment
	marked := false
	for _, v := range all {
		o, err := manifest.Metadata(v.Value)
		before := marked
		if marked = err == nil && o.DeletionTimestamp != nil; marked && !before {
			end, earlier = versions.Moment{Revision: max(v.Revision, p.Oldest)}, end
		}
	}
	if err == nil && earlier != (versions.Moment{}) {
		fmt.Fprintf(u.Err, "%s was also deleted earlier: with --since rev:%d, what was deleted then comes back, too\n", namespace, earlier.Revision)
	}
	return end, err
}

// deleted returns the last versions of the selected objects that were deleted after a moment and do not exist now, by
// key. again has the revisions of the last deletions of objects that exist again. All objects of a snapshot are
// returned, because a snapshot does not tell what exists now.
func (u *undelete) deleted(ctx context.Context, after versions.Moment, selections ...versions.Selection) (last map[string]versions.Version, again []int64, err error) {
	if u.From.Snapshot != "" {
		last, _, err = u.State(ctx, selections, after)
		return last, nil, err
	}
	last = map[string]versions.Version{}
	deletions := map[string]int64{} // by key
	for _, s := range selections {
		_, err := u.Read(ctx, versions.Query{Selection: s, Since: after, Changed: true}, func(v versions.Version) error {
			if v.Deleted {
				deletions[v.Key] = max(deletions[v.Key], v.Revision)
			} else if v.Revision > last[v.Key].Revision {
				last[v.Key] = v
			}
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	maps.DeleteFunc(last, func(key string, v versions.Version) bool {
		deletion := deletions[key]
		exists := deletion < v.Revision
		if exists && deletion != 0 {
			again = append(again, deletion)
		}
		return exists
	})
	short, err := u.CheckHistory(ctx, after)
	u.WarnOfShort(short)
	return last, again, err
}

// addNeeded adds what deleted objects need to exist: their namespaces, and the definitions of custom resources.
func (u *undelete) addNeeded(ctx context.Context, deleted map[string]versions.Version) error {
	namespaces, resources := map[string]bool{}, map[registry.Resource]bool{}
	for _, v := range deleted {
		namespaces[v.Object.Namespace] = true
		resources[registry.Resource{Group: v.Object.Group, Plural: v.Object.Resource, Namespaced: v.Object.Namespace != ""}] = true
	}
	for _, t := range []manifest.Type{manifest.Namespaces, manifest.Definitions} {
		found, _, err := u.deleted(ctx, u.after, u.Selection(history.Reference{Type: t}))
		if err != nil {
			return err
		}
		for key, v := range found {
			needed := namespaces[v.Object.Name]
			if definition, err := manifest.Decode(v.Value); err == nil && t.Resource == manifest.Definitions.Resource {
				needed = resources[manifest.Defined(definition).Resource]
			}
			if needed {
				deleted[key] = v
			}
		}
	}
	return nil
}

// served returns the API versions in which custom resources can be created, by resource. An object may be stored in a
// version that is not served any more. The definitions are the existing ones and those among the deleted objects.
func (u *undelete) served(ctx context.Context, deleted map[string]versions.Version) (map[string]string, error) {
	served := map[string]string{}
	for _, v := range deleted {
		served[cli.ResourceName(v.Object.Group, v.Object.Resource)] = ""
	}
	add := func(v versions.Version) error {
		if _, needed := served[v.Object.Name]; needed {
			if definition, err := manifest.Decode(v.Value); err == nil {
				served[v.Object.Name] = manifest.Served(definition)
			}
		}
		return nil
	}
	for _, v := range deleted {
		if v.Object.Group == manifest.Definitions.Group {
			_ = add(v)
		}
	}
	_, err := u.Source.Read(ctx, versions.Query{Selection: u.Selection(history.Reference{Type: manifest.Definitions}), Since: versions.Newest}, add)
	return served, err
}

// show prints the objects that can be created again, and says which can't. Custom resources get the API versions in
// served.
func (u *undelete) show(all []versions.Version, served map[string]string) error {
	left := map[manifest.Reason]int{}
	var errs []error
	for i, v := range all {
		object, err := u.Decode(v)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if version := served[cli.ResourceName(v.Object.Group, v.Object.Resource)]; version != "" {
			object.SetAPIVersion(version)
		}
		reason := manifest.Recreate(object)
		if reason == "" && v.Object.Group == "" && v.Object.Resource == "secrets" && !u.Reveal {
			reason = "Secrets need --reveal"
		}
		if reason != "" {
			left[reason]++
			continue
		}
		if i > 0 && u.format.Format == cli.FormatYAML {
			if _, err := io.WriteString(u.Out, "---\n"); err != nil {
				return err
			}
		}
		if err := u.format.Print(u.Out, object.Object); err != nil {
			return err
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(left)) {
		fmt.Fprintf(u.Err, "left out, because %s: %d\n", reason, left[reason])
	}
	return history.JoinFew(errs)
}
