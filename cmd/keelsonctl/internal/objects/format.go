// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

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

// objectFormat is a value of -o for commands that print objects. It has two formats of kubectl more.
type objectFormat struct {
	format   cli.Format
	template *jsonpath.JSONPath
}

const (
	formatName     cli.Format = "name"
	formatJSONPath cli.Format = "jsonpath"
)

var objectFormats = append(slices.Clone(cli.Formats), string(formatName), string(formatJSONPath)+"=")

// String implements pflag.Value.
func (f *objectFormat) String() string { return string(f.format) }

// Type implements pflag.Value.
func (f *objectFormat) Type() string { return "format" }

// Set implements pflag.Value.
func (f *objectFormat) Set(s string) error {
	name, template, given := strings.Cut(s, "=")
	switch f.format = cli.Format(name); {
	case f.format == formatJSONPath && template == "":
		return errors.New("the format jsonpath needs a template, such as jsonpath={.metadata.name}")
	case f.format == formatJSONPath:
		if !strings.Contains(template, "{") { // kubectl accepts .metadata.name, too
			template = "{." + strings.TrimPrefix(template, ".") + "}"
		}
		f.template = jsonpath.New("output").AllowMissingKeys(true)
		return f.template.Parse(template)
	case given || !slices.Contains(objectFormats, name):
		return fmt.Errorf("the format must be one of %sTEMPLATE", strings.Join(objectFormats, ", "))
	}
	return nil
}

func (f *objectFormat) isTable() bool { return f.format == cli.FormatTable }

// print writes an object or a list in a format other than the table, as kubectl does.
func (f *objectFormat) print(out io.Writer, object map[string]any) error {
	var data []byte
	var err error
	switch f.format {
	case formatJSONPath:
		return f.template.Execute(out, object)
	case formatName:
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
