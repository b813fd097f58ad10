// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// Labels selects the writes of objects that have some labels before or after the write, as a watch of kube-apiserver
// does. Nil selects all.
type Labels struct{ selector labels.Selector }

// ParseLabels reads a value of --selector.
func ParseLabels(text string) (*Labels, error) {
	selector, err := labels.Parse(text)
	if err != nil || selector.Empty() {
		return nil, err
	}
	return &Labels{selector}, nil
}

// match is what a value tells about a selector. Of two versions, the greater one counts.
type match int8

const (
	unknown match = iota // there is no readable object
	differs
	matches
)

func (l *Labels) match(value []byte) match {
	if l == nil {
		return matches
	}
	switch o, err := manifest.Metadata(value); {
	case err != nil:
		return unknown
	case l.selector.Matches(labels.Set(o.Labels)):
		return matches
	}
	return differs
}

// Selects says whether a write counts that Follow has passed.
func (l *Labels) Selects(v versions.Version) bool {
	return l.match(v.Value) == matches || l.match(v.Before) == matches
}
