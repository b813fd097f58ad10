// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package table

import (
	"context"
	"slices"
	"time"

	extensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/registry/customresource/tableconvertor"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Custom returns the table of a custom resource with the columns of its CRD. Without any, or if one has no valid path,
// it has the name and the age.
func Custom(columns []extensionsv1.CustomResourceColumnDefinition) Table {
	t := Builtin("")
	// The convertor would count the age of a date from the present, so it is asked for the text.
	asked := slices.Clone(columns)
	for i := range asked {
		if asked[i].Type == "date" {
			asked[i].Type = "string"
		}
	}
	convertor, err := tableconvertor.New(asked)
	if err != nil || len(columns) == 0 {
		return t
	}
	t.Columns = t.Columns[:1]
	for _, c := range columns {
		t.Columns = append(t.Columns, metav1.TableColumnDefinition{
			Name: c.Name, Type: c.Type, Format: c.Format, Description: c.Description, Priority: c.Priority,
		})
	}
	t.cells = func(o Object, now clock) ([]any, error) {
		converted, err := convertor.ConvertToTable(context.Background(), o, nil)
		if err != nil {
			return nil, err
		}
		cells := converted.Rows[0].Cells
		for i, c := range columns {
			if date, ok := cells[1+i].(string); ok && c.Type == "date" {
				cells[1+i] = now.sinceText(date)
			}
		}
		return cells, nil
	}
	return t
}

// sinceText is since for a time as an object has it.
func (c clock) sinceText(date string) string {
	var t metav1.Time
	if err := t.UnmarshalQueryParameter(date); err != nil || t.After(time.Time(c).Add(2*time.Second)) {
		return "<invalid>" // as kube-apiserver shows a date that is still to come
	}
	return c.since(t.Time)
}
