// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"go.yaml.in/yaml/v2"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/space"
)

// settingOf returns the value that a server's process has for a flag, and where it has it from. Both are empty for the
// default. It works for an etcd, too, and for a member that does not answer. As in the server, only the configuration
// file counts if there is one.
func settingOf(p procfs.Proc, name string, takesValue bool) (value, where string) {
	args, _ := p.CmdLine() // what can't be read shows no flag
	environ, _ := p.Environ()
	path, _ := flagOf(args, "config-file", true)
	if path = cmp.Or(path, envOf(environ, "ETCD_CONFIG_FILE")); path != "" {
		from := "cwd"
		if filepath.IsAbs(path) {
			from = "root" // of the member's container
		}
		value = keyOf("/proc/"+strconv.Itoa(p.PID)+"/"+from+"/"+path, name)
		where = "its configuration file " + path
	} else if text, given := flagOf(args, name, takesValue); given {
		value = text
		where = "its flags"
	} else {
		variable := "ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		value = envOf(environ, variable)
		where = "the environment variable " + variable
	}
	if value = cmdline.Clean(value); value == "" {
		return "", ""
	}
	return value, where
}

// keyOf looks into a configuration file as it is at present, because the next start reads that.
func keyOf(path, name string) string {
	if settings.CheckFile(path) != nil {
		return ""
	}
	var values map[string]any
	text, err := os.ReadFile(path)
	if err != nil || yaml.Unmarshal(text, &values) != nil {
		return ""
	}
	for key, value := range values {
		if strings.EqualFold(key, name) {
			return fmt.Sprint(value)
		}
	}
	return ""
}

// reserveOf returns the --disk-reserve-bytes of the member that runs on a directory, or else the default.
func reserveOf(dir datadir.Dir) int64 {
	p, err := runningOn(dir)
	if err != nil {
		return space.DefaultReserve // process says why
	}
	value, _ := settingOf(p, "disk-reserve-bytes", true)
	if reserve, err := strconv.ParseInt(value, 0, 64); err == nil {
		return reserve
	}
	return space.DefaultReserve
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

func envOf(environ []string, name string) string {
	if i := slices.IndexFunc(environ, func(v string) bool { return strings.HasPrefix(v, name+"=") }); i >= 0 {
		return environ[i][len(name)+1:]
	}
	return ""
}
