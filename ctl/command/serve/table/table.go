// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package table

import (
	"cmp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/duration"
)

// Object is an object of Kubernetes, typed or not.
type Object interface {
	runtime.Object
	metav1.Object
}

// Table makes the rows of one resource. It is used by one goroutine.
type Table struct {
	Columns []metav1.TableColumnDefinition
	cells   func(Object, clock) ([]any, error)
}

// Cells returns the row of an object as it was at a time.
func (t Table) Cells(o Object, now time.Time) ([]any, error) { return t.cells(o, clock(now)) }

// Builtin returns the table of a built-in resource, by its plural.
func Builtin(plural string) Table {
	if t, ok := builtins[plural]; ok {
		return t
	}
	return of(name[Object](), age[Object]())
}

var builtins = map[string]Table{
	"pods": pods, "deployments": deployments, "replicasets": replicaSets, "statefulsets": statefulSets,
	"daemonsets": daemonSets, "jobs": jobs, "cronjobs": cronJobs, "services": services, "nodes": nodes,
	"persistentvolumeclaims": pvcs, "persistentvolumes": pvs, "events": events, "namespaces": namespaces,
	"configmaps": configMaps, "secrets": secrets,
}

// What kubectl shows for a value that is missing.
const (
	none    = "<none>"
	unknown = "<unknown>"
	unset   = "<unset>"
)

// clock is the time from which ages count.
type clock time.Time

// since returns the age of a time. The clock may be rounded down, so no age is negative.
func (c clock) since(t time.Time) string {
	if t.IsZero() {
		return unknown
	}
	return duration.HumanDuration(max(time.Time(c).Sub(t), 0))
}

// column is a column for objects of one type.
type column[T Object] struct {
	metav1.TableColumnDefinition
	cell func(T, clock) any
}

// of returns the table of some columns. An object that is stored in another version has only its name.
func of[T Object](columns ...column[T]) Table {
	var t Table
	for _, c := range columns {
		t.Columns = append(t.Columns, c.TableColumnDefinition)
	}
	t.cells = func(o Object, now clock) ([]any, error) {
		typed, ok := o.(T)
		cells := make([]any, len(columns))
		for i, c := range columns {
			if ok {
				cells[i] = c.cell(typed, now)
			} else if c.Format == "name" {
				cells[i] = o.GetName()
			}
		}
		return cells, nil
	}
	return t
}

// timed is a column of text that depends on the time.
func timed[T Object](title string, cell func(T, clock) string) column[T] {
	return column[T]{
		metav1.TableColumnDefinition{Name: title, Type: "string"}, func(o T, now clock) any { return cell(o, now) },
	}
}

func text[T Object](title string, cell func(T) string) column[T] {
	return timed(title, func(o T, _ clock) string { return cell(o) })
}

// textOr is a column that shows missing in place of no text.
func textOr[T Object](title, missing string, cell func(T) string) column[T] {
	return text(title, func(o T) string { return cmp.Or(cell(o), missing) })
}

func number[T Object, N int | int32](title string, cell func(T) N) column[T] {
	return column[T]{
		metav1.TableColumnDefinition{Name: title, Type: "integer"}, func(o T, _ clock) any { return int64(cell(o)) },
	}
}

// wide makes a column one of "kubectl get -o wide".
func wide[T Object](c column[T]) column[T] {
	c.Priority = 1
	return c
}

func name[T Object]() column[T] {
	c := text("Name", T.GetName)
	c.Format = "name"
	return c
}

func age[T Object]() column[T] {
	return timed("Age", func(o T, now clock) string { return now.since(o.GetCreationTimestamp().Time) })
}
