// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"context"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"modernc.org/sqlite"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// sqlFunctions are the functions that a query can call on the values of objects. They return NULL for a value that is
// no object, or that is encrypted. To decrypt a value, they need its key as another argument.
type sqlFunctions struct {
	keys   source.Keys
	reveal bool
	warn   func(string)
	warned []string
}

// register makes the functions known to all later connections.
func (f *sqlFunctions) register(ctx context.Context) error {
	for name, function := range map[string]struct {
		arguments int // besides the key
		call      func(value []byte, args []driver.Value) (driver.Value, error)
	}{
		"object":  {1, f.object},
		"label":   {2, f.label},
		"manager": {1, f.manager},
	} {
		err := sqlite.RegisterDeterministicScalarFunction(name, -1, func(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
			if len(args) != function.arguments && len(args) != function.arguments+1 {
				return nil, fmt.Errorf("wrong number of arguments to %s(). It takes %d, plus the object's etcd key as an extra argument "+
					"if the value is encrypted",
					name, function.arguments)
			}
			value, ok := args[0].([]byte)
			if !ok {
				return nil, nil // a deletion has no value
			}
			if len(args) > function.arguments {
				value = f.decrypt(ctx, fmt.Sprintf("%s", args[function.arguments]), value)
			}
			return function.call(value, args)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// decrypt warns once of each failure of a KMS plugin, because a NULL does not tell the cause.
func (f *sqlFunctions) decrypt(ctx context.Context, key string, value []byte) []byte {
	value = f.keys.Decrypt(ctx, key, value)
	if err := f.keys.PluginError(ctx, key, value); err != nil && !slices.Contains(f.warned, err.Error()) {
		f.warned = append(f.warned, err.Error())
		f.warn(err.Error())
	}
	return value
}

// decoded returns the object in a value, or nil.
func (f *sqlFunctions) decoded(value []byte) *unstructured.Unstructured {
	object, err := manifest.Decode(value)
	if err != nil {
		return nil
	}
	if !f.reveal {
		manifest.Mask(nil, object)
	}
	return object
}

func (f *sqlFunctions) object(value []byte, _ []driver.Value) (driver.Value, error) {
	object := f.decoded(value)
	if object == nil {
		return nil, nil
	}
	text, err := json.Marshal(object.Object)
	return string(text), err
}

func (f *sqlFunctions) label(value []byte, args []driver.Value) (driver.Value, error) {
	name, ok := args[1].(string)
	if !ok {
		return nil, fmt.Errorf("label() takes the name of a label as text, not %v", args[1])
	}
	if object := f.decoded(value); object != nil {
		if label, ok := object.GetLabels()[name]; ok {
			return label, nil
		}
	}
	return nil, nil
}

func (f *sqlFunctions) manager(value []byte, _ []driver.Value) (driver.Value, error) {
	entries, err := metadata.Entries(value)
	if err != nil || len(entries) == 0 {
		return nil, nil // the value is no object, or has no manager
	}
	return history.WriterNames(metadata.Writers(nil, entries, time.Time{})), nil
}
