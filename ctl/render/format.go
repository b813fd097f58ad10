// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/cli"
)

// Format is a value of -o for commands that print objects. It has two formats of kubectl more.
type Format struct {
	Format   cli.Format
	template string
}

const (
	FormatName     cli.Format = "name"
	formatJSONPath cli.Format = "jsonpath"
)

var Formats = append(slices.Clone(cli.Formats), string(FormatName), string(formatJSONPath)+"=")

// String implements pflag.Value.
func (f *Format) String() string { return string(f.Format) }

// Type implements pflag.Value.
func (f *Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(s string) error {
	name, template, given := strings.Cut(s, "=")
	switch f.Format = cli.Format(name); {
	case f.Format == formatJSONPath && template == "":
		return errors.New("the format jsonpath needs a template, such as jsonpath={.metadata.name}")
	case f.Format == formatJSONPath:
		if !strings.Contains(template, "{") { // kubectl accepts .metadata.name, too
			template = "{." + strings.TrimPrefix(template, ".") + "}"
		}
		f.template = template
		_, err := parseTemplate(template)
		return err
	case given || !slices.Contains(Formats, name):
		return fmt.Errorf("the format must be one of %sTEMPLATE", strings.Join(Formats, ", "))
	}
	return nil
}

func (f *Format) IsTable() bool { return f.Format == cli.FormatTable }

// ErrUnprintable is the error of an object that has no text in a format. Nothing of it was written, and other objects
// can follow.
var ErrUnprintable = errors.New("the object can't be printed")

func unprintable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrUnprintable, err)
}

// jsonIndent is kubectl's.
const jsonIndent = "    "

// Print writes an object in a format other than the table, as kubectl does.
func (f *Format) Print(out io.Writer, object map[string]any) error {
	var data []byte
	var err error
	switch f.Format {
	case formatJSONPath:
		return execute(out, f.template, object)
	case FormatName:
		o := unstructured.Unstructured{Object: object}
		kind := o.GroupVersionKind().GroupKind()
		data = []byte(cli.Printable(strings.ToLower(cli.ResourceName(kind.Group, kind.Kind))+"/"+o.GetName()) + "\n")
	case cli.FormatJSON:
		data, err = cli.JSON(object, "", jsonIndent)
		data = append(data, '\n')
	default:
		data, err = cli.YAML(object)
	}
	if err != nil {
		return unprintable(err)
	}
	_, err = out.Write(data)
	return err
}
