// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The manual lists the server's error-level log messages under this heading.
const (
	messagesFile    = "docs/troubleshooting.md"
	messagesHeading = "Errors in the server log"
)

// logError is the name of the methods that pass their first argument on to a logger's Error.
const logError = "logError"

// endOfClause separates the part of a message that the manual quotes from the explanation that may follow.
var endOfClause = regexp.MustCompile(`[.:;] `)

// checkLogMessages compares the messages that the server logs at the level error with the list in the manual.
// The list quotes the first clause of each message, in the first column of a table. manual is the text of messagesFile.
func checkLogMessages(sources []*Source, manual string) []Finding {
	const check = "log-message"
	listed := listedMessages(manual)
	var logged []string
	var findings []Finding
	for _, s := range sources {
		for _, argument := range s.errorMessages() {
			message, isConstant := constantText(argument)
			if !isConstant {
				findings = append(findings, s.finding(check, argument.Pos(),
					"the message is not a string literal, so the manual can't list it: move what varies into fields"))
				continue
			}
			clause := endOfClause.Split(message, 2)[0]
			logged = append(logged, clause)
			if !slices.Contains(listed, clause) {
				findings = append(findings, s.finding(check, argument.Pos(),
					"the manual does not explain %q: add it to %q in %s", clause, messagesHeading, messagesFile))
			}
		}
	}
	for _, clause := range listed {
		if !slices.Contains(logged, clause) {
			findings = append(findings, Finding{Path: messagesFile, Check: check,
				Message: fmt.Sprintf("the server does not log %q as an error: remove it from %q", clause, messagesHeading)})
		}
	}
	return findings
}

// listedMessages returns the quotes in the first column of the tables between messagesHeading and the next heading.
func listedMessages(manual string) (quotes []string) {
	_, section, _ := strings.Cut(manual, "# "+messagesHeading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		row, isRow := strings.CutPrefix(line, "|")
		if !isRow {
			continue
		}
		cell, _, _ := strings.Cut(row, "|")
		for _, span := range codeSpan.FindAllStringSubmatch(cell, -1) {
			quotes = append(quotes, span[1])
		}
	}
	return quotes
}

// errorMessages returns the first argument of each call by which a file of the server logs an error.
func (s *Source) errorMessages() (arguments []ast.Expr) {
	if s.IsTest() || withinAny(s.Path, []string{"bench", "manifests", toolFolder}) {
		return nil
	}
	ast.Inspect(s.Tree, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			return node.Name.Name != logError // its callers have the messages
		case *ast.CallExpr:
			if s.logsError(node) {
				arguments = append(arguments, node.Args[0])
			}
		}
		return true
	})
	return arguments
}

// logsError says whether a call logs an error. The method Error of an error has no argument, and three packages have a
// function of that name.
func (s *Source) logsError(call *ast.CallExpr) bool {
	method, isSelector := call.Fun.(*ast.SelectorExpr)
	if !isSelector || len(call.Args) == 0 {
		return false
	}
	for _, importPath := range []string{"go.uber.org/zap", "net/http", "google.golang.org/grpc/status"} {
		if _, isFunction := selected(method, s.importName(importPath)); isFunction {
			return false
		}
	}
	return method.Sel.Name == "Error" || method.Sel.Name == logError
}

// constantText returns the value of a string literal, or of a sum of string literals.
func constantText(expr ast.Expr) (text string, ok bool) {
	switch expr := expr.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(expr.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, hasLeft := constantText(expr.X)
		right, hasRight := constantText(expr.Y)
		return left + right, expr.Op == token.ADD && hasLeft && hasRight
	}
	return "", false
}
