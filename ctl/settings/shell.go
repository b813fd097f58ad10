// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// script follows the commands of "sh -c" up to the one that starts the server. It runs none of them.
type script struct {
	*process
	local      map[string]string // the variables that are not exported
	parameters []string          // $0, $1 and so on
	exportsAll bool
}

// maxScriptBytes is Linux's limit for one argument.
const maxScriptBytes = 128 << 10

// shellOptions matches the options that change nothing in a script's words or variables.
var shellOptions = regexp.MustCompile(`^[-+][cefuvx]*o?$|^(pipefail|errexit|nounset|xtrace)$`)

// startShell finds the server in the arguments of a shell.
func (p *process) startShell(args []string) error {
	isOption := func(arg string) bool { return arg == "--" || shellOptions.MatchString(arg) }
	hasScript := false
	for len(args) > 0 && isOption(args[0]) {
		isOptionC := strings.HasPrefix(args[0], "-") && strings.Contains(args[0], "c")
		hasScript = hasScript || isOptionC
		args = args[1:]
	}
	switch {
	case !hasScript || len(args) == 0:
		return errors.New("the member's command runs a shell script from a file, but keelsonctl can only analyze an inline script (sh -c)")
	case len(args[0]) > maxScriptBytes:
		return errors.New("the sh -c script is too large (the limit is 128 KiB)")
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(args[0]), "")
	if err != nil { // its text may have a secret
		return errors.New("the sh -c script has a syntax error")
	}
	s := &script{process: p, local: map[string]string{}, parameters: args[1:]}
	if s.countStarts(file) > 1 {
		return errors.New("the sh -c script starts the server in several ways, and keelsonctl cannot determine which of them is used")
	}
	if err := s.follow(file.Stmts...); err != nil || p.program != "" {
		return err
	}
	return fmt.Errorf("the sh -c script %w", errNoServer)
}

// countStarts counts the commands that start the server, whether they run or not.
func (s *script) countStarts(file *syntax.File) (n int) {
	syntax.Walk(file, func(node syntax.Node) bool {
		if statement, isStatement := node.(*syntax.Stmt); isStatement && s.startsServer(statement) {
			n++
		}
		_, isSubstitution := node.(*syntax.CmdSubst)
		return !isSubstitution
	})
	return n
}

// follow follows statements until the server has started.
func (s *script) follow(statements ...*syntax.Stmt) error {
	for _, statement := range statements {
		if s.program != "" {
			break
		}
		if err := cmp.Or(s.followOne(statement), s.check()); err != nil {
			return err
		}
	}
	return nil
}

func (s *script) followOne(statement *syntax.Stmt) error {
	switch command := statement.Cmd.(type) {
	case *syntax.CallExpr:
		return s.call(command)
	case *syntax.DeclClause:
		if command.Variant.Value == "export" {
			return s.export(command.Args)
		}
	case *syntax.Block:
		return s.follow(command.Stmts...)
	case *syntax.BinaryCmd:
		if command.Op == syntax.AndStmt && s.isCertain(command) {
			return s.follow(command.X, command.Y)
		}
		if s.startsServer(command.X) { // as in "etcd | tee"
			return s.follow(command.X)
		}
	}
	return s.skip(statement)
}

// isCertain says whether both sides of && have run if the server runs: they lead to it, or they ask no question.
func (s *script) isCertain(and *syntax.BinaryCmd) bool {
	_, assigns := and.X.Cmd.(*syntax.DeclClause)
	return assigns || s.startsServer(and.Y) || slices.Contains([]string{"cd", "mkdir", "umask"}, commandName(and.X.Cmd))
}

// startsServer says whether a statement is one command that starts the server.
func (s *script) startsServer(statement *syntax.Stmt) bool {
	call, isCall := statement.Cmd.(*syntax.CallExpr)
	if !isCall {
		return false
	}
	var words []string
	for _, word := range call.Args {
		words = append(words, plainText(word.Parts))
	}
	return s.leadsToServer(words)
}

// leadsToServer says whether a command is the server's, also behind exec or a launcher. It sets no variable.
func (s *script) leadsToServer(words []string) bool {
	trial := process{variables: map[string]string{}, isServer: s.isServer}
	command := trial.skipLaunchers(words)
	return len(command) > 0 && s.isServer(command[0])
}

// commandName returns the first word of a simple command, if it is plain text.
func commandName(node syntax.Node) string {
	if call, isCall := node.(*syntax.CallExpr); isCall && len(call.Args) > 0 {
		return call.Args[0].Lit()
	}
	return ""
}

// opaque are the commands after which any variable or parameter may have any value.
var opaque = []string{".", "source", "eval", "read", "unset", "shift", "getopts", "alias", "pushd"}

func errOpaque(name string) error {
	return fmt.Errorf("the sh -c script uses the command %q, whose effect keelsonctl cannot determine without running the script", name)
}

// skip passes over a statement that may or may not run. What it assigns is unknown afterwards.
func (s *script) skip(statement *syntax.Stmt) (err error) {
	syntax.Walk(statement, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.Assign:
			if node.Name != nil {
				s.set(node.Name.Value, unknown, true)
			}
		case *syntax.WordIter:
			s.set(node.Name.Value, unknown, true)
		case *syntax.ParamExp:
			s.expand(node, false) // it may assign
		case *syntax.Stmt:
			if s.startsServer(node) {
				err = errors.New("the sh -c script starts the server under a condition that keelsonctl cannot evaluate")
			}
		}
		switch name := commandName(node); {
		case name == "cd":
			s.workingDir = ""
		case name == "set" || slices.Contains(opaque, name):
			err = errOpaque(name)
		}
		return err == nil
	})
	return err
}

// call follows a simple command.
func (s *script) call(call *syntax.CallExpr) error {
	var words []string
	for _, word := range call.Args {
		words = append(words, s.fields(word)...)
	}
	if len(words) == 0 {
		s.assign(call.Assigns, false)
		return nil
	}
	switch name := words[0]; {
	case slices.Contains(opaque, name):
		return errOpaque(name)
	case name == "set":
		return s.setOptions(words[1:])
	case name == "cd":
		s.changeDir(words[1:])
		return nil
	case !s.leadsToServer(words):
		return nil
	}
	s.assign(call.Assigns, true)
	return s.startServer(s.skipLaunchers(words))
}

func (s *script) setOptions(args []string) error {
	for _, arg := range args {
		switch {
		case arg == "-a" || arg == "+a":
			s.exportsAll = arg == "-a"
		case arg == "-" || !shellOptions.MatchString(arg):
			return errOpaque("set")
		}
	}
	return nil
}

func (s *script) changeDir(args []string) {
	switch {
	case len(args) != 1 || strings.HasPrefix(args[0], "-"):
		s.workingDir = ""
	case filepath.IsAbs(args[0]):
		s.workingDir = args[0]
	case s.workingDir != "":
		s.workingDir = s.spend(filepath.Join(s.workingDir, args[0]))
	}
}

func (s *script) export(assigns []*syntax.Assign) error {
	if slices.ContainsFunc(assigns, func(a *syntax.Assign) bool { return a.Name == nil }) {
		return errOpaque("export")
	}
	s.assign(assigns, true)
	return nil
}

func (s *script) assign(assigns []*syntax.Assign, exports bool) {
	for _, a := range assigns {
		value := ""
		switch {
		case a.Append || a.Array != nil || a.Index != nil:
			value = unknown
		case a.Naked:
			value = s.variable(a.Name.Value)
		case a.Value != nil:
			value = s.text(a.Value.Parts, false)
		}
		s.set(a.Name.Value, value, exports)
	}
}

func (s *script) set(name, value string, exports bool) {
	_, exported := s.variables[name]
	if exports || exported || s.exportsAll {
		delete(s.local, name)
		s.variables[name] = value
	} else {
		s.local[name] = value
	}
}
