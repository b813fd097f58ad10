// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	hostName = regexp.MustCompile(`^[\w.-]+$`)
	// notAPath matches what only another program turns into a path: ~, a variable, a URL, a quote that is left.
	notAPath = regexp.MustCompile(`^[~$"']|\$[{(]|://|[[:cntrl:]]`)
)

// checkNames checks the lists of names that admit clients. It removes empty names, which would admit whoever has none.
func (c *Config) checkNames() error {
	isHost := func(name string) bool { return hostName.MatchString(name) || isIP(strings.Trim(name, "[]")) }
	ofCertificate := func(name string) bool { return isHost(strings.TrimPrefix(name, "*.")) }
	ofRequest := func(name string) bool { return name == "*" || isHost(name) }
	anyName := func(string) bool { return true }
	var faults []error
	for _, list := range []struct {
		flag  string
		names *[]string
		valid func(string) bool
	}{
		{"--host-whitelist", &c.HostWhitelist, ofRequest},
		{"--client-cert-allowed-hostname", &c.ClientTLS.AllowedHostnames, ofCertificate},
		{"--peer-cert-allowed-hostname", &c.PeerTLS.AllowedHostnames, ofCertificate},
		{clientTLSKey + "allowed-cn", &c.ClientTLS.AllowedCNs, anyName},
		{"--peer-cert-allowed-cn", &c.PeerTLS.AllowedCNs, anyName},
	} {
		given := len(*list.names)
		*list.names = slices.DeleteFunc(*list.names, func(name string) bool { return name == "" })
		faults = append(faults, faultIf(given > 0 && len(*list.names) == 0, "%s contains only empty names. "+
			"Add a name, or remove the setting", list.flag))
		for _, name := range *list.names {
			faults = append(faults, faultIf(!list.valid(name),
				"%s: %q is not a host. Write host names or IP addresses without a scheme or port, separated by commas", list.flag, name))
		}
	}
	c.HostWhitelist = asBrowsersSend(c.HostWhitelist)
	c.CORS = asBrowsersSend(c.CORS)
	return errors.Join(faults...)
}

// asBrowsersSend adds to a list of hosts or origins their forms in a browser's request. Requests are compared letter by
// letter, as in etcd.
func asBrowsersSend(names []string) []string {
	for _, name := range slices.Clone(names) {
		if sent := strings.Trim(strings.ToLower(name), "[]"); !slices.Contains(names, sent) {
			names = append(names, sent)
		}
	}
	return names
}

// checkDirs returns an error if the member would create its data in a directory that the user does not mean.
func (l *commandLine) checkDirs() error {
	data := cmp.Or(l.written["data-dir"].text, cmp.Or(l.written["name"].text, defaultName)+ownSuffix)
	return errors.Join(checkDir("data-dir", data, l.config.DataDir), checkDir("wal-dir", l.written["wal-dir"].text, l.config.WALDir))
}

// checkDir checks a path as the user has written it, and as it is used. etcd takes spaces and quotes around a path
// for a part of it. So a member's data can be there, and the member must not start empty beside it.
func checkDir(flag, written, used string) error {
	exists := func(path string) bool {
		_, err := os.Lstat(path)
		return err == nil
	}
	if written != used && exists(written) {
		return fmt.Errorf("--%s: the directory %q has spaces, quotes or a line break in its name. "+
			"Rename the directory, and correct the setting", flag, written)
	}
	return faultIf(notAPath.MatchString(used) && !exists(used),
		"--%s: %q is not the path of a local directory. Write the path without ~, variables or a URL scheme", flag, used)
}
