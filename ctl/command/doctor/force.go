// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"strconv"

	"github.com/prometheus/procfs"
)

const forceFlag = "force-new-cluster"

// forcedFinding warns of a --force-new-cluster that may still be set.
func forcedFinding(of, how string) finding {
	return finding{levelWarning, forceFlag, of, "the member " + how + ". Every start with this flag removes all other members from the cluster",
		"Remove --force-new-cluster from the member's flags, environment variables and configuration file. Then restart the member."}
}

// forcedBy says where a process has --force-new-cluster from, or nothing.
func forcedBy(p procfs.Proc) string {
	value, where := settingOf(p, forceFlag, false)
	if set, _ := strconv.ParseBool(value); !set { // with another text, the member has not started
		return ""
	}
	return where
}
