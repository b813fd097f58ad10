// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"flag"
	"runtime"
	"slices"
	"strings"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/internal/cmdline"
)

// noteSettings adds the first line of the log. It has the versions and the effective value of each flag. Its message
// and the names of its fields are etcd's.
func (l *commandLine) noteSettings() {
	fields := []zap.Field{
		zap.String("keelson-version", buildinfo.Version), zap.String("etcd-version", etcdversion.Version), zap.String("git-sha", buildinfo.Commit()),
		zap.String("go-version", runtime.Version()), zap.String("go-os", runtime.GOOS), zap.String("go-arch", runtime.GOARCH),
		zap.Int("max-cpu-set", runtime.GOMAXPROCS(0)), zap.Int("max-cpu-available", runtime.NumCPU()),
	}
	for _, o := range l.options {
		if o.help != "" && o.name != noFlag && !o.ignored && !o.unlogged {
			fields = append(fields, zap.Any(o.name, o.effective()))
		}
	}
	l.config.note("starting an etcd server", fields...)
}

// effective returns the option's value in the form that the log shows.
func (o option) effective() any {
	switch v := o.value.(type) {
	case urls:
		return v.to.StringSlice()
	case list:
		texts := slices.Clone(*v.to)
		for i, text := range texts {
			texts[i] = cmdline.Hide(text)
		}
		return texts
	case flag.Getter:
		if text, ok := v.Get().(string); ok {
			return cmdline.Hide(text)
		}
		return v.Get()
	}
	return o.value.String()
}

// HideSecrets returns a command line without its passwords.
func HideSecrets(args []string) []string {
	options := newCommandLine().options
	shown := make([]string, len(args))
	for i := 0; i < len(args); i++ {
		name, _, hasValue := strings.Cut(args[i], "=")
		secret := slices.ContainsFunc(options, func(o option) bool {
			return o.secret && o.name != noFlag && (name == "-"+o.name || name == "--"+o.name)
		})
		shown[i] = cmdline.Hide(args[i])
		switch {
		case secret && hasValue:
			shown[i] = name + "=" + cmdline.Hidden
		case secret && i+1 < len(args):
			i++
			shown[i] = cmdline.Hidden
		}
	}
	return shown
}
