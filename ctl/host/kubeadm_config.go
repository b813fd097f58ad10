// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/server/options"
)

const (
	dataKey       = "ClusterConfiguration"
	repositoryKey = "imageRepository"
	tagKey        = "imageTag"
	// keptPrefix begins the annotations that keep both values of etcd, for a rollback to an image that kubeadm can't
	// name. They may name a mirror.
	keptPrefix  = "keelson.io/etcd-"
	setImageKey = "keelson.io/image"
)

// KubeadmConfig is the ConfigMap. Its fields are not typed, so those of every version of kubeadm stay.
type KubeadmConfig struct {
	configMaps dynamic.ResourceInterface
	object     *unstructured.Unstructured
	cluster    map[string]any
	local      map[string]any // etcd.local, within cluster
}

func (c *KubeadmConfig) decode() error {
	text, _, _ := unstructured.NestedString(c.object.Object, "data", dataKey)
	if err := yaml.Unmarshal([]byte(text), &c.cluster); err != nil {
		return err
	}
	local, _, _ := unstructured.NestedFieldNoCopy(c.cluster, "etcd", "local")
	if c.local, _ = local.(map[string]any); c.local == nil {
		return ErrExternalEtcd
	}
	return nil
}

// ErrExternalEtcd says that kubeadm installs no etcd in this cluster.
var ErrExternalEtcd = errors.New("the ConfigMap kubeadm-config has no etcd.local section")

func (c *KubeadmConfig) encode() error {
	text, err := yaml.Marshal(c.cluster)
	if err != nil {
		return err
	}
	return unstructured.SetNestedField(c.object.Object, string(text), "data", dataKey)
}

func textOf(value any) string {
	text, _ := value.(string)
	return text
}

// Image is the name of an image, in the two parts that kubeadm takes. Without a tag, kubeadm chooses its own etcd.
type Image struct{ Repository, Tag string }

// ParseImage returns an error for a name that kubeadm can't write.
func ParseImage(name string) (Image, error) {
	if !strings.Contains(name, "/") {
		name = "docker.io/library/" + name
	}
	repository, tag, _ := strings.Cut(name, "/etcd:")
	tag, _, _ = strings.Cut(tag, "@")
	if _, err := semver.NewVersion(strings.TrimPrefix(tag, "v")); err != nil {
		return Image{}, fmt.Errorf("kubeadm cannot install an image with the name %s. "+
			"Tag the image as REPOSITORY/etcd:TAG, where TAG is a semantic version", name)
	}
	return Image{repository, tag}, nil
}

// String implements fmt.Stringer.
func (i Image) String() string {
	if i.Tag == "" {
		return "kubeadm's own etcd"
	}
	return i.Repository + "/etcd:" + i.Tag
}

// IsOlderThan compares the etcd versions in two tags. It is false if either tag is not a version.
func (i Image) IsOlderThan(other Image) bool {
	own, errOwn := version.ParseGeneric(i.Tag)
	others, errOther := version.ParseGeneric(other.Tag)
	return errOwn == nil && errOther == nil && own.LessThan(others)
}

// Image returns what kubeadm would install.
func (c *KubeadmConfig) Image() Image {
	return Image{cmp.Or(textOf(c.local[repositoryKey]), textOf(c.cluster[repositoryKey])), textOf(c.local[tagKey])}
}

// NamesKeelson says whether Image is known to be keelson's: by the tag of a release, or because SetImage has set it.
func (c *KubeadmConfig) NamesKeelson() bool {
	image := c.Image()
	return strings.Contains(image.Tag, "keelson") || image.String() == c.object.GetAnnotations()[setImageKey]
}

// SetImage sets keelson's image.
func (c *KubeadmConfig) SetImage(image Image) {
	annotations := map[string]string{}
	maps.Copy(annotations, c.object.GetAnnotations())
	halfSet := strings.Contains(textOf(c.local[repositoryKey]), "keelson")
	if !c.NamesKeelson() && !halfSet && c.Image() != image {
		annotations[keptPrefix+repositoryKey] = textOf(c.local[repositoryKey])
		annotations[keptPrefix+tagKey] = textOf(c.local[tagKey])
	}
	annotations[setImageKey] = image.String()
	c.object.SetAnnotations(annotations)
	c.Pin(image)
}

// Pin makes kubeadm install an image in place of its own etcd.
func (c *KubeadmConfig) Pin(image Image) {
	c.local[repositoryKey] = image.Repository
	c.local[tagKey] = image.Tag
}

// ResetImage puts back what SetImage has replaced.
func (c *KubeadmConfig) ResetImage() {
	annotations := c.object.GetAnnotations()
	for _, key := range []string{repositoryKey, tagKey} {
		delete(c.local, key)
		if kept := annotations[keptPrefix+key]; kept != "" {
			c.local[key] = kept
		}
		delete(annotations, keptPrefix+key)
	}
	delete(annotations, setImageKey)
	c.object.SetAnnotations(annotations)
}

// RemoveOwnFlags removes the extraArgs that etcd lacks, and returns them as flags.
func (c *KubeadmConfig) RemoveOwnFlags() (removed []string) {
	take := func(name string, value any) bool {
		own := isOwnFlag("--" + name)
		if own {
			removed = append(removed, fmt.Sprintf("--%s=%v", name, value))
		}
		return own
	}
	switch args := c.local["extraArgs"].(type) {
	case map[string]any: // v1beta3
		maps.DeleteFunc(args, take)
	case []any:
		c.local["extraArgs"] = slices.DeleteFunc(args, func(item any) bool {
			arg, _ := item.(map[string]any)
			return take(textOf(arg["name"]), arg["value"])
		})
	}
	slices.Sort(removed)
	return removed
}

func isOwnFlag(flag string) bool { return options.OwnArguments([]string{flag})[0] }
