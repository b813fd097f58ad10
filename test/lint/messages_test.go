// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"strings"
	"testing"
)

func TestCheckLogMessages(t *testing.T) {
	const manual = "### " + messagesHeading + "\n\n| message | what to do |\n| --- | --- |\n" +
		"| `the disk is full` | Run `df` |\n\n### Warnings\n\n| `the disk is slow` | Wait |\n"
	const listed = `log.Error("the disk " + "is full. Make room", zap.Error(err));`

	for name, c := range map[string]struct{ path, body, want string }{
		"listed":                {"raftlog/a.go", listed, ""},
		"no error of a log":     {"raftlog/a.go", listed + `log.Warn("other"); _ = err.Error()`, ""},
		"missing":               {"raftlog/a.go", listed + `l.opts.Logger.Error("other")`, `does not explain "other"`},
		"missing, by a helper":  {"raftlog/a.go", listed + `s.logError("other", err)`, `does not explain "other"`},
		"under another heading": {"raftlog/a.go", listed + `log.Error("the disk is slow")`, "does not explain"},
		"computed":              {"raftlog/a.go", listed + `log.Error("the disk " + state)`, "not a string literal"},
		"removed":               {"raftlog/a.go", "", `does not log "the disk is full"`},
		"outside the server":    {"ctl/a.go", listed, `does not log "the disk is full"`},
	} {
		t.Run(name, func(t *testing.T) {
			source, err := Parse(c.path, []byte(`package a; import "go.uber.org/zap"; func f() {`+c.body+"}"))
			if err != nil {
				t.Fatal(err)
			}
			findings := checkLogMessages([]*Source{source}, manual)
			if c.want == "" {
				if len(findings) > 0 {
					t.Errorf("findings %v, want none", findings)
				}
				return
			}
			if len(findings) != 1 || !strings.Contains(findings[0].Message, c.want) {
				t.Errorf("findings %v, want one with %q", findings, c.want)
			}
		})
	}
}
