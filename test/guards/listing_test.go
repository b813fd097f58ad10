// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
)

// A listing is the API of a module as text. Each line is one fact on which an importer may rely, so a compatible change
// only adds lines:
//
//	a package
//	a.Limit const untyped int = 3
//	a.Open func(string) (*a.Store, error)
//	a.Store struct
//	a.Store comparable
//	a.Store.Name field string
//	a.Store.Close method func() error
//	a.Store.Close on values
//	a.Closer implemented by Close
//	a.Old alias a.Store
//
// Types of internal packages, and unexported ones, are listed if the API leads to them.
type listing struct {
	module string
	lines  []string
	listed map[*types.TypeName]bool
}

// listAPI returns the listing of the module in a directory.
func listAPI(t *testing.T, dir string) *listing {
	t.Helper()
	compiled := map[string]string{}
	var public []string
	const format = `{{.ImportPath}} {{.Name}} {{.DepOnly}} {{.Export}}`
	for line := range strings.Lines(run(t, dir, "go", "list", "-deps", "-export", "-f", format, "./...")) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4)
		path := fields[0]
		name := fields[1]
		foreign := fields[2] == "true"
		file := fields[3]
		compiled[path] = file
		hidden := name == "main" || strings.Contains(path+"/", "/internal/")
		if !foreign && !hidden && file != "" {
			public = append(public, path)
		}
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	l := &listing{module: moduleIn(t, dir) + "/", listed: map[*types.TypeName]bool{}}
	for _, path := range public {
		l.addPackage(must(packages.Import(path))(t))
	}
	slices.Sort(l.lines)
	l.lines = slices.Compact(l.lines)
	return l
}

func (l *listing) String() string { return strings.Join(l.lines, "\n") + "\n" }

// lacks returns the lines of an older listing that this one does not have.
func (l *listing) lacks(older string) (missing []string) {
	for line := range strings.Lines(older) {
		line = strings.TrimRight(line, "\r\n")
		if _, found := slices.BinarySearch(l.lines, line); !found {
			missing = append(missing, line)
		}
	}
	return missing
}

func (l *listing) add(words ...string) { l.lines = append(l.lines, strings.Join(words, " ")) }

func (l *listing) name(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), l.module) + "." + o.Name()
}

func (l *listing) addPackage(p *types.Package) {
	l.add(strings.TrimPrefix(p.Path(), l.module), "package")
	for _, name := range p.Scope().Names() {
		if token.IsExported(name) {
			l.addObject(p.Scope().Lookup(name))
		}
	}
}

func (l *listing) addObject(o types.Object) {
	name := l.name(o)
	text := l.text(o.Type())
	switch o := o.(type) {
	case *types.Const:
		if slices.Contains(ofRelease, name) {
			l.add(name, "const", text)
		} else {
			l.add(name, "const", text, "=", o.Val().ExactString())
		}
	case *types.Var:
		l.add(name, "var", text)
	case *types.Func:
		l.add(name, text)
	case *types.TypeName:
		if o.IsAlias() {
			l.add(name, "alias", text)
		}
	}
}

// addType lists a type of the module, once.
func (l *listing) addType(t *types.Named) {
	o := t.Obj()
	own := o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path()+"/", l.module)
	if !own || l.listed[o] {
		return
	}
	l.listed[o] = true
	name := l.name(o)
	if t.TypeParams().Len() > 0 {
		l.add(name, "generic", l.constraints(t.TypeParams()))
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		l.add(name, "struct")
		if types.Comparable(t) {
			l.add(name, "comparable")
		}
		l.addFields(name, t, u, map[*types.Struct]bool{})
	case *types.Interface:
		l.addInterface(name, u)
		return
	default:
		l.add(name, "type", l.text(u))
	}
	onValues := types.NewMethodSet(t)
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if !m.Obj().Exported() {
			continue
		}
		method := name + "." + m.Obj().Name()
		l.add(method, "method", l.text(m.Type()))
		if onValues.Lookup(nil, m.Obj().Name()) != nil {
			l.add(method, "on values")
		}
	}
}

// addFields lists the fields of a struct that can be selected on owner, which is that struct or embeds it.
func (l *listing) addFields(name string, owner types.Type, s *types.Struct, seen map[*types.Struct]bool) {
	seen[s] = true
	for f := range s.Fields() {
		selected, _, _ := types.LookupFieldOrMethod(owner, true, nil, f.Name())
		if f.Exported() && selected == f {
			l.add(name+"."+f.Name(), "field", l.text(f.Type()))
		}
		inner := f.Type().Underlying()
		if pointer, ok := inner.(*types.Pointer); ok {
			inner = pointer.Elem().Underlying()
		}
		if embedded, ok := inner.(*types.Struct); ok && f.Embedded() && !seen[embedded] {
			l.addFields(name, owner, embedded, seen)
		}
	}
}

func (l *listing) addInterface(name string, u *types.Interface) {
	if !u.IsMethodSet() {
		l.add(name, "constraint", u.String())
		return
	}
	l.add(name, "interface")
	var needed []string
	for m := range u.Methods() {
		if m.Exported() {
			needed = append(needed, m.Name())
			l.add(name+"."+m.Name(), "method", l.text(m.Type()))
		}
	}
	// Only importers that can implement an interface are broken by a further method.
	if len(needed) == u.NumMethods() {
		l.add(append([]string{name, "implemented by"}, needed...)...)
	}
}

// text spells a type without aliases and without the names of parameters, and lists the module's types in it.
func (l *listing) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		l.addType(t.Origin())
		if t.TypeArgs().Len() == 0 {
			return l.name(t.Obj())
		}
		return l.name(t.Obj()) + "[" + joined(t.TypeArgs().Types(), l.text) + "]"
	case *types.Pointer:
		return "*" + l.text(t.Elem())
	case *types.Slice:
		return "[]" + l.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), l.text(t.Elem()))
	case *types.Map:
		return fmt.Sprintf("map[%s]%s", l.text(t.Key()), l.text(t.Elem()))
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + l.text(t.Elem())
	case *types.Struct:
		return "struct{" + joined(t.Fields(), func(f *types.Var) string { return f.Name() + " " + l.text(f.Type()) }) + "}"
	case *types.Interface:
		if !t.IsMethodSet() {
			return t.String()
		}
		return "interface{" + joined(t.Methods(), func(m *types.Func) string { return m.Name() + " " + l.text(m.Type()) }) + "}"
	case *types.Signature:
		return l.signature(t)
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte and uint8 are one type
	default:
		return t.String()
	}
}

func (l *listing) signature(s *types.Signature) string {
	typeOf := func(v *types.Var) string { return l.text(v.Type()) }
	parameters := joined(s.Params().Variables(), typeOf)
	if s.Variadic() {
		parameters += "..."
	}
	text := "func" + l.constraints(s.TypeParams()) + "(" + parameters + ")"
	switch results := joined(s.Results().Variables(), typeOf); s.Results().Len() {
	case 0:
		return text
	case 1:
		return text + " " + results
	default:
		return text + " (" + results + ")"
	}
}

func (l *listing) constraints(parameters *types.TypeParamList) string {
	if parameters.Len() == 0 {
		return ""
	}
	return "[" + joined(parameters.TypeParams(), func(p *types.TypeParam) string { return p.String() + " " + l.text(p.Constraint()) }) + "]"
}

func joined[T any](all iter.Seq[T], text func(T) string) string {
	var texts []string
	for one := range all {
		texts = append(texts, text(one))
	}
	return strings.Join(texts, ", ")
}
