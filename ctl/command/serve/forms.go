// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/endpoints/handlers/negotiation"
	"k8s.io/utils/ptr"

	"keelson.io/keelson/ctl/command/serve/table"
)

// The kinds that a client may ask for in place of the objects.
var (
	tableKind        = metav1.SchemeGroupVersion.WithKind("Table")
	metadataKind     = metav1.SchemeGroupVersion.WithKind("PartialObjectMetadata")
	metadataListKind = metav1.SchemeGroupVersion.WithKind("PartialObjectMetadataList")
)

// Every client of Kubernetes takes JSON, also one that prefers protobuf.
var onlyJSON = []runtime.SerializerInfo{{MediaType: runtime.ContentTypeJSON, MediaTypeType: "application", MediaTypeSubType: "json"}}

// offer has the kinds into which an answer can be converted.
type offer struct {
	negotiation.EndpointRestrictions
	kinds []schema.GroupVersionKind
}

// AllowsMediaTypeTransform implements negotiation.EndpointRestrictions.
func (o offer) AllowsMediaTypeTransform(_, _ string, kind *schema.GroupVersionKind) bool {
	return kind == nil || slices.Contains(o.kinds, *kind)
}

// negotiate returns the one of some kinds that a client prefers, or the zero kind for the answer as it is.
func negotiate(r *http.Request, kinds ...schema.GroupVersionKind) (as schema.GroupVersionKind, _ error) {
	chosen, ok := negotiation.NegotiateMediaTypeOptions(r.Header.Get("Accept"), onlyJSON, offer{negotiation.DefaultEndpointRestrictions, kinds})
	if !ok {
		return as, refusal(http.StatusNotAcceptable, "this server only serves JSON. Add application/json to the Accept header")
	}
	return ptr.Deref(chosen.Convert, as), nil
}

func typeOf(kind schema.GroupVersionKind) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: kind.GroupVersion().String(), Kind: kind.Kind}
}

// form is the shape that a client has asked for: the objects, their metadata, or the rows of a table.
type form struct {
	// head has the fields of a list before its elements, and field is the name of those.
	head  any
	field string
	// element returns what stands for an object in a list.
	element func(table.Object) (any, error)
}

func (f *form) isTable() bool { return f.field == "rows" }

// formOf returns the form of the answer to a request for a resource.
func formOf(x *exchange, r *resource) (*form, error) {
	as, err := negotiate(x.request, tableKind, metadataKind, metadataListKind)
	switch {
	case err != nil:
		return nil, err
	case as.Empty():
		return &form{typeOf(r.kind.GroupVersion().WithKind(r.listKind)), "items", func(o table.Object) (any, error) { return r.asServedKind(o), nil }}, nil
	case as != tableKind:
		return &form{typeOf(metadataListKind), "items", func(o table.Object) (any, error) { return metadataOf(o), nil }}, nil
	}
	include := metav1.IncludeObjectPolicy(cmp.Or(x.request.URL.Query().Get("includeObject"), string(metav1.IncludeMetadata)))
	if !slices.Contains([]metav1.IncludeObjectPolicy{metav1.IncludeNone, metav1.IncludeMetadata, metav1.IncludeObject}, include) {
		return nil, refusal(http.StatusBadRequest, "includeObject must be None, Metadata or Object")
	}
	t := r.table()
	now := x.at.Time
	if now.IsZero() {
		now = time.Now()
	}
	head := struct {
		metav1.TypeMeta
		Columns []metav1.TableColumnDefinition `json:"columnDefinitions"`
	}{typeOf(tableKind), t.Columns}
	return &form{head, "rows", func(o table.Object) (any, error) {
		cells, err := t.Cells(o, now)
		switch include {
		case metav1.IncludeNone:
			return row{cells, nil}, err
		case metav1.IncludeObject:
			return row{cells, r.asServedKind(o)}, err
		}
		return row{cells, metadataOf(o)}, err
	}}, nil
}

// row is metav1.TableRow, whose object would be encoded twice.
type row struct {
	Cells  []any          `json:"cells"`
	Object runtime.Object `json:"object"`
}

func metadataOf(o table.Object) *metav1.PartialObjectMetadata {
	partial := meta.AsPartialObjectMetadata(o)
	partial.TypeMeta = typeOf(metadataKind)
	return partial
}

// sendBytes is the size from which on a list is sent before its end. Until then, an error can still take its place.
const sendBytes = 256 << 10

// listWriter sends a list while its objects are read, in memory that does not grow with it.
type listWriter struct {
	x     *exchange
	form  *form
	held  bytes.Buffer
	count int64
}

func newListWriter(x *exchange, f *form) (*listWriter, error) {
	head, err := json.Marshal(f.head)
	w := &listWriter{x: x, form: f}
	w.held.Write(bytes.TrimSuffix(head, []byte("}")))
	w.held.WriteString(`,"` + f.field + `":[`)
	return w, err
}

func (w *listWriter) add(o table.Object) error {
	element, err := w.form.element(o)
	if err != nil {
		return err
	}
	if w.count > 0 {
		w.held.WriteByte(',')
	}
	w.count++
	if err := json.NewEncoder(&w.held).Encode(element); err != nil || w.held.Len() < sendBytes {
		return err
	}
	defer w.held.Reset()
	return w.x.write(http.StatusOK, w.held.Bytes())
}

// end sends the rest. The metadata comes last, because only then is it known where the list continues.
func (w *listWriter) end(metadata metav1.ListMeta) error {
	w.held.WriteString(`],"metadata":`)
	if err := json.NewEncoder(&w.held).Encode(metadata); err != nil {
		return err
	}
	w.held.WriteString("}\n")
	return w.x.write(http.StatusOK, w.held.Bytes())
}
