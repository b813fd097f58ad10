// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"slices"
)

// toolFolder has the operator's tool.
const toolFolder = "ctl"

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
