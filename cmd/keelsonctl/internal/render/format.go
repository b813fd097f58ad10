// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/jsonpath"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
)

// Format is a value of -o for commands that print objects. It has two formats of kubectl more.
type Format struct {
	Format   cli.Format
	template *jsonpath.JSONPath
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
		f.template = jsonpath.New("output").AllowMissingKeys(true)
		return f.template.Parse(template)
	case given || !slices.Contains(Formats, name):
		return fmt.Errorf("the format must be one of %sTEMPLATE", strings.Join(Formats, ", "))
	}
	return nil
}

func (f *Format) IsTable() bool { return f.Format == cli.FormatTable }

// Print writes an object or a list in a format other than the table, as kubectl does.
func (f *Format) Print(out io.Writer, object map[string]any) error {
	var data []byte
	var err error
	switch f.Format {
	case formatJSONPath:
		return f.template.Execute(out, object)
	case FormatName:
		data = []byte(names(object))
	case cli.FormatJSON:
		data, err = json.MarshalIndent(object, "", "    ")
		data = append(data, '\n')
	default:
		data, err = yaml.Marshal(object)
	}
	if err != nil {
		return err
	}
	_, err = out.Write(data)
	return err
}

// names returns a line such as deployment.apps/web for an object, or for each of a list.
func names(object map[string]any) string {
	items, isList := object["items"].([]any)
	if !isList {
		items = []any{object}
	}
	var lines strings.Builder
	for _, item := range items {
		o := unstructured.Unstructured{Object: item.(map[string]any)}
		kind := o.GroupVersionKind().GroupKind()
		fmt.Fprintf(&lines, "%s/%s\n", strings.ToLower(cli.ResourceName(kind.Group, kind.Kind)), o.GetName())
	}
	return lines.String()
}
