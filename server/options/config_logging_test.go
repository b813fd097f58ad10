// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"strings"
	"testing"
)

func TestLogsRefused(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"--log-outputs=default,stdout", `multi logoutput for "default" is not supported yet`},
		{"--log-outputs=systemd/journal,stdout", `running with systemd/journal but other '--log-outputs' values (["systemd/journal" "stdout"]) are configured`},
		{"--log-outputs=", "--log-outputs contains an empty name"},
		{"--enable-log-rotation", "--log-outputs requires a single file path when --log-rotate-config-json is defined"},
		{"--enable-log-rotation --log-outputs=a,b", "--log-outputs requires a single file path when --log-rotate-config-json is defined"},
		{"--enable-log-rotation --log-outputs=a --log-rotation-config-json={", "improperly formatted log rotation config: unexpected end of JSON input"},
		{`--enable-log-rotation --log-outputs=a --log-rotation-config-json={"maxsize":true}`, "invalid log rotation config: json: cannot unmarshal bool"},
		{"--log-level=loud", "--log-level=loud: unrecognized level"},
		{"--logger=other", `unknown logger option "other"`},
	} {
		if _, err := parse(strings.Fields(test.args), nil); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.args, err, test.want)
		}
	}
}
