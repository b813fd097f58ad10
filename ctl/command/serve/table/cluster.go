// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
)

var services = of(
	name[*corev1.Service](),
	text("Type", func(s *corev1.Service) string { return string(s.Spec.Type) }),
	textOr("Cluster-IP", none, func(s *corev1.Service) string { return s.Spec.ClusterIP }),
	text("External-IP", externalAddresses),
	textOr("Port(s)", none, func(s *corev1.Service) string { return joined(s.Spec.Ports, port) }),
	age[*corev1.Service](),
	wide(text("Selector", func(s *corev1.Service) string { return labels.FormatLabels(s.Spec.Selector) })),
)

func externalAddresses(s *corev1.Service) string {
	switch s.Spec.Type {
	case corev1.ServiceTypeExternalName:
		return s.Spec.ExternalName
	case corev1.ServiceTypeLoadBalancer:
		balancers := sets.New[string]()
		for _, in := range s.Status.LoadBalancer.Ingress {
			balancers.Insert(cmp.Or(in.IP, in.Hostname))
		}
		return cmp.Or(strings.Join(append(sets.List(balancers.Delete("")), s.Spec.ExternalIPs...), ","), "<pending>")
	}
	return cmp.Or(strings.Join(s.Spec.ExternalIPs, ","), none)
}

func port(p corev1.ServicePort) string {
	if p.NodePort > 0 {
		return fmt.Sprintf("%d:%d/%s", p.Port, p.NodePort, p.Protocol)
	}
	return fmt.Sprintf("%d/%s", p.Port, p.Protocol)
}

var nodes = of(
	name[*corev1.Node](),
	text("Status", nodeStatus),
	textOr("Roles", none, nodeRoles),
	age[*corev1.Node](),
	text("Version", func(n *corev1.Node) string { return n.Status.NodeInfo.KubeletVersion }),
	nodeAddress("Internal-IP", corev1.NodeInternalIP),
	nodeAddress("External-IP", corev1.NodeExternalIP),
	wide(textOr("OS-Image", unknown, func(n *corev1.Node) string { return n.Status.NodeInfo.OSImage })),
	wide(text("Kernel-Version", nodeKernel)),
	wide(textOr("Container-Runtime", unknown, func(n *corev1.Node) string { return n.Status.NodeInfo.ContainerRuntimeVersion })),
)

func nodeStatus(n *corev1.Node) string {
	status := "Unknown"
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue {
			status = "Ready"
		} else if c.Type == corev1.NodeReady {
			status = "NotReady"
		}
	}
	if n.Spec.Unschedulable {
		return status + ",SchedulingDisabled"
	}
	return status
}

func nodeRoles(n *corev1.Node) string {
	roles := sets.New(n.Labels["kubernetes.io/role"])
	for label := range n.Labels {
		if role, ok := strings.CutPrefix(label, "node-role.kubernetes.io/"); ok {
			roles.Insert(role)
		}
	}
	return strings.Join(sets.List(roles.Delete("")), ",")
}

func nodeAddress(title string, kind corev1.NodeAddressType) column[*corev1.Node] {
	return wide(text(title, func(n *corev1.Node) string {
		for _, a := range n.Status.Addresses {
			if a.Type == kind {
				return a.Address
			}
		}
		return none
	}))
}

func nodeKernel(n *corev1.Node) string {
	kernel := cmp.Or(n.Status.NodeInfo.KernelVersion, unknown)
	if architecture := n.Status.NodeInfo.Architecture; architecture != "" {
		return kernel + " (" + architecture + ")"
	}
	return kernel
}

type (
	pvc = corev1.PersistentVolumeClaim
	pv  = corev1.PersistentVolume
)

var pvcs = of(
	name[*pvc](),
	text("Status", func(c *pvc) string { return cmp.Or(terminating(c), string(c.Status.Phase)) }),
	text("Volume", func(c *pvc) string { return c.Spec.VolumeName }),
	ofBound("Capacity", func(c *pvc) string { return c.Status.Capacity.Storage().String() }),
	ofBound("Access Modes", func(c *pvc) string { return accessModes(c.Status.AccessModes) }),
	text("StorageClass", func(c *pvc) string { return storageClass(c, ptr.Deref(c.Spec.StorageClassName, "")) }),
	text("VolumeAttributesClass", func(c *pvc) string { return ptr.Deref(c.Spec.VolumeAttributesClassName, unset) }),
	age[*pvc](),
	wide(text("VolumeMode", func(c *pvc) string { return string(ptr.Deref(c.Spec.VolumeMode, unset)) })),
)

// ofBound is a column that is empty for a PVC without a PV.
func ofBound(title string, cell func(*pvc) string) column[*pvc] {
	return text(title, func(c *pvc) string {
		if c.Spec.VolumeName == "" {
			return ""
		}
		return cell(c)
	})
}

var pvs = of(
	name[*pv](),
	text("Capacity", func(v *pv) string { return v.Spec.Capacity.Storage().String() }),
	text("Access Modes", func(v *pv) string { return accessModes(v.Spec.AccessModes) }),
	text("Reclaim Policy", func(v *pv) string { return string(v.Spec.PersistentVolumeReclaimPolicy) }),
	text("Status", func(v *pv) string { return cmp.Or(terminating(v), string(v.Status.Phase)) }),
	text("Claim", func(v *pv) string {
		if v.Spec.ClaimRef == nil {
			return ""
		}
		return v.Spec.ClaimRef.Namespace + "/" + v.Spec.ClaimRef.Name
	}),
	text("StorageClass", func(v *pv) string { return storageClass(v, v.Spec.StorageClassName) }),
	text("VolumeAttributesClass", func(v *pv) string { return ptr.Deref(v.Spec.VolumeAttributesClassName, unset) }),
	text("Reason", func(v *pv) string { return v.Status.Reason }),
	age[*pv](),
	wide(text("VolumeMode", func(v *pv) string { return string(ptr.Deref(v.Spec.VolumeMode, unset)) })),
)

// terminating returns the status of an object whose deletion has begun, or nothing.
func terminating(o Object) string {
	if o.GetDeletionTimestamp() == nil {
		return ""
	}
	return "Terminating"
}

// storageClass returns the class of a PVC or a PV, whose spec names one. An old annotation counts first.
func storageClass(o Object, inSpec string) string {
	if class, ok := o.GetAnnotations()[corev1.BetaStorageClassAnnotation]; ok {
		return class
	}
	return inSpec
}

func accessModes(modes []corev1.PersistentVolumeAccessMode) string {
	var has []string
	for _, m := range []struct {
		mode  corev1.PersistentVolumeAccessMode
		short string
	}{{corev1.ReadWriteOnce, "RWO"}, {corev1.ReadOnlyMany, "ROX"}, {corev1.ReadWriteMany, "RWX"}, {corev1.ReadWriteOncePod, "RWOP"}} {
		if slices.Contains(modes, m.mode) {
			has = append(has, m.short)
		}
	}
	return strings.Join(has, ",")
}

var events = of(
	timed("Last Seen", func(e *corev1.Event, now clock) string { return now.since(lastSeen(e)) }),
	text("Type", func(e *corev1.Event) string { return e.Type }),
	text("Reason", func(e *corev1.Event) string { return e.Reason }),
	text("Object", func(e *corev1.Event) string {
		return strings.TrimSuffix(strings.ToLower(e.InvolvedObject.Kind)+"/"+e.InvolvedObject.Name, "/")
	}),
	wide(text("Subobject", func(e *corev1.Event) string { return e.InvolvedObject.FieldPath })),
	wide(text("Source", func(e *corev1.Event) string {
		program := cmp.Or(e.Source.Component, e.ReportingController)
		host := cmp.Or(e.Source.Host, e.ReportingInstance)
		return strings.TrimSuffix(program+", "+host, ", ")
	})),
	text("Message", func(e *corev1.Event) string { return strings.TrimSpace(e.Message) }),
	wide(timed("First Seen", func(e *corev1.Event, now clock) string { return now.since(firstSeen(e)) })),
	wide(number("Count", func(e *corev1.Event) int32 {
		if e.Series != nil {
			return e.Series.Count
		}
		return max(e.Count, 1)
	})),
	wide(name[*corev1.Event]()),
)

func firstSeen(e *corev1.Event) time.Time {
	if e.FirstTimestamp.IsZero() {
		return e.EventTime.Time
	}
	return e.FirstTimestamp.Time
}

func lastSeen(e *corev1.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Time
	case e.LastTimestamp.IsZero():
		return firstSeen(e)
	}
	return e.LastTimestamp.Time
}

var namespaces = of(
	name[*corev1.Namespace](),
	text("Status", func(n *corev1.Namespace) string { return string(n.Status.Phase) }),
	age[*corev1.Namespace](),
)

var configMaps = of(
	name[*corev1.ConfigMap](),
	number("Data", func(c *corev1.ConfigMap) int { return len(c.Data) + len(c.BinaryData) }),
	age[*corev1.ConfigMap](),
)

var secrets = of(
	name[*corev1.Secret](),
	text("Type", func(s *corev1.Secret) string { return string(s.Type) }),
	number("Data", func(s *corev1.Secret) int { return len(s.Data) }),
	age[*corev1.Secret](),
)
