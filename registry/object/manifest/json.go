// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strconv"
)

// Custom resources are stored as JSON, and reading a history decodes each of their versions. Kubernetes' own decoder
// takes more than twice as long for that.

// tolerantJSON accepts what kube-apiserver accepts.
var tolerantJSON = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// jsonObject is an object that is decoded as Kubernetes does it: whole numbers are int64.
type jsonObject struct {
	content            map[string]any
	skipsManagedFields bool
}

// UnmarshalJSONFrom leaves the content nil if the value is no object.
func (o *jsonObject) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	value, err := o.read(d)
	o.content, _ = value.(map[string]any)
	return err
}

func (o *jsonObject) read(d *jsontext.Decoder) (any, error) {
	if d.PeekKind() == '0' {
		return readNumber(d)
	}
	token, err := d.ReadToken()
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case '{':
		return o.readFields(d)
	case '[':
		return o.readElements(d)
	case '"':
		return token.String(), nil
	case 't', 'f':
		return token.Bool(), nil
	}
	return nil, nil
}

func (o *jsonObject) readFields(d *jsontext.Decoder) (map[string]any, error) {
	fields := map[string]any{}
	for {
		token, err := d.ReadToken()
		if err != nil || token.Kind() == '}' {
			return fields, err
		}
		name := token.String()
		if o.skipsManagedFields && name == "managedFields" && d.StackPointer() == "/metadata/managedFields" {
			err = d.SkipValue()
		} else {
			fields[name], err = o.read(d)
		}
		if err != nil {
			return nil, err
		}
	}
}

func (o *jsonObject) readElements(d *jsontext.Decoder) ([]any, error) {
	elements := []any{}
	for d.PeekKind() != ']' {
		element, err := o.read(d)
		if err != nil {
			return nil, err
		}
		elements = append(elements, element)
	}
	_, err := d.ReadToken()
	return elements, err
}

func readNumber(d *jsontext.Decoder) (any, error) {
	text, err := d.ReadValue()
	if err != nil {
		return nil, err
	}
	if whole, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		return whole, nil
	}
	return strconv.ParseFloat(string(text), 64)
}

// decodeJSON is decode for JSON.
func decodeJSON(value []byte, managedFields bool) (map[string]any, error) {
	o := jsonObject{skipsManagedFields: !managedFields}
	err := json.Unmarshal(value, &o, tolerantJSON)
	return o.content, err
}
