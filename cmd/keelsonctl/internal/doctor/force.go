// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"go.yaml.in/yaml/v2"
)

const forceFlag = "force-new-cluster"

// forcedFinding warns of a --force-new-cluster that may still be set.
func forcedFinding(of, how string) finding {
	return finding{levelWarning, forceFlag, of, "the member " + how + ", and each start with it removes all other members",
		"Remove --force-new-cluster from the member's flags, variables and configuration file. Then restart the member."}
}

// forcedBy says where a process has --force-new-cluster from, or nothing. It works for an etcd, too, and for a member
// that does not answer. As in the server, only the configuration file counts if there is one.
func forcedBy(p procfs.Proc) string {
	args, _ := p.CmdLine() // what can't be read shows no flag
	environ, _ := p.Environ()
	isSet := func(value string) bool {
		set, _ := strconv.ParseBool(strings.TrimSpace(value)) // else the member has not started
		return set
	}
	path, _ := flagOf(args, "config-file", true)
	if path = cmp.Or(path, variableOf(environ, "ETCD_CONFIG_FILE")); path != "" {
		from := "cwd"
		if filepath.IsAbs(path) {
			from = "root" // of the member's container
		}
		if forcedInFile("/proc/" + strconv.Itoa(p.PID) + "/" + from + "/" + path) {
			return "its configuration file " + path
		}
		return ""
	}
	value, given := flagOf(args, forceFlag, false)
	switch {
	case given && isSet(value):
		return "its flags"
	case !given && isSet(variableOf(environ, "ETCD_FORCE_NEW_CLUSTER")):
		return "the variable ETCD_FORCE_NEW_CLUSTER"
	}
	return ""
}

// flagOf returns the last value of a flag. Without "=", that is the next argument if the flag takes one, and else
// "true".
func flagOf(args []string, name string, takesValue bool) (value string, given bool) {
	for i, arg := range args {
		flag, text, joined := strings.Cut(arg, "=")
		switch {
		case flag != "--"+name && flag != "-"+name:
			continue
		case joined:
			value = text
		case takesValue && i+1 < len(args):
			value = args[i+1]
		default:
			value = "true"
		}
		given = true
	}
	return value, given
}

func variableOf(environ []string, name string) string {
	if i := slices.IndexFunc(environ, func(v string) bool { return strings.HasPrefix(v, name+"=") }); i >= 0 {
		return environ[i][len(name)+1:]
	}
	return ""
}

// forcedInFile looks into a configuration file as it is at present, because the next start reads that.
func forcedInFile(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false // to read a pipe might never end
	}
	var settings map[string]any
	text, err := os.ReadFile(path)
	if err != nil || yaml.Unmarshal(text, &settings) != nil {
		return false
	}
	for key, value := range settings {
		if strings.EqualFold(key, forceFlag) && value == true {
			return true
		}
	}
	return false
}
