// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"go/ast"
	"path"
	"slices"
)

// toolFolder has the operator's tool.
const toolFolder = "cmd/keelsonctl"

// maxToolLines bounds the source of its package main.
const maxToolLines = 450

// checkStoppedMember keeps one way into a member that does not run. The calls that it finds write to the member's
// files.
func checkStoppedMember(s *Source) (findings []Finding) {
	if s.IsTest() || !within(s.Path, toolFolder) {
		return nil
	}
	ast.Inspect(s.Tree, func(node ast.Node) bool {
		if expr, ok := node.(*ast.SelectorExpr); ok && slices.Contains([]string{"LockDir", "Recover", "RecoverStore"}, expr.Sel.Name) {
			findings = append(findings, s.finding("stopped-member", expr.Pos(), "%s changes a member's files: read them by Dir.OpenStopped", expr.Sel.Name))
		}
		return true
	})
	return findings
}

// checkToolWires wants the tool's package main to stay a list of commands.
func checkToolWires(sources []*Source) []Finding {
	lines := 0
	for _, s := range sources {
		if !s.IsTest() && path.Dir(s.Path) == toolFolder {
			lines += s.Lines()
		}
	}
	if lines <= maxToolLines {
		return nil
	}
	return []Finding{{Path: toolFolder, Check: "wiring",
		Message: fmt.Sprintf("the package main has %d lines, more than %d: move the work into a package below internal", lines, maxToolLines)}}
}
