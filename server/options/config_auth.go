// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/bcrypt"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/pemfile"
)

const jwtToken = "jwt"

// jwtOptions are the options of --auth-token=jwt. etcd ignores others.
var jwtOptions = []string{"sign-method", "pub-key", "priv-key", "ttl"}

func (c *Config) checkAuth() error {
	costInRange := c.BcryptCost >= uint(bcrypt.MinCost) && c.BcryptCost <= uint(bcrypt.MaxCost)
	return errors.Join(
		c.readAuthToken(),
		faultIf(c.BcryptCost != 0 && !costInRange,
			"--bcrypt-cost=%d is not between %d and %d", c.BcryptCost, bcrypt.MinCost, bcrypt.MaxCost),
		faultIf(uint64(c.AuthTokenTTL) > uint64(math.MaxInt64/time.Second), "--auth-token-ttl=%d is too long", c.AuthTokenTTL),
	)
}

// readAuthToken checks --auth-token, and rewrites it in the only spelling that etcd's package understands. The flag's
// name invites a token or a key as its value, so an error shows only what can't be one.
func (c *Config) readAuthToken() error {
	items := cmdline.Split(c.AuthToken)
	kind := strings.ToLower(items[0])
	if kind != authority.SimpleToken && kind != jwtToken && c.AuthToken != "" {
		return fmt.Errorf("--auth-token=%s is invalid. The flag takes a token type, simple or jwt, not a token", showWord(items[0]))
	}
	clean := kind
	options := map[string]string{}
	for _, item := range items[1:] {
		name, value, named := strings.Cut(item, "=")
		name = strings.ToLower(cmdline.Clean(name))
		value = cmdline.Clean(value)
		_, twice := options[name]
		switch {
		case kind != jwtToken:
			return fmt.Errorf("--auth-token=%s,%s is invalid, because simple tokens have no options. "+
				"To set their lifetime, use --auth-token-ttl", kind, showWord(name))
		case !named || !slices.Contains(jwtOptions, name):
			return fmt.Errorf("--auth-token: %q is not a known option, or has no value. Write each option as name=value. "+
				"The options for jwt are %s",
				showWord(name), strings.Join(jwtOptions, ", "))
		case twice:
			return fmt.Errorf("--auth-token: the option %s is set twice", name)
		}
		clean = clean + "," + name + "=" + value
		options[name] = value
	}
	c.AuthToken = clean
	return c.checkJWT(options)
}

func (c *Config) checkJWT(options map[string]string) error {
	var faults []error
	if ttl := options["ttl"]; ttl != "" {
		d, err := time.ParseDuration(ttl)
		faults = append(faults, faultIf(err != nil || d <= 0, "--auth-token: ttl=%s must be a duration above 0, such as 5m", ttl))
	}
	if c.inspected {
		return errors.Join(faults...)
	}
	shared := strings.HasPrefix(options["sign-method"], "HS") // the file's bytes are the key
	for _, name := range []string{"pub-key", "priv-key"} {
		path := options[name]
		_, err := os.Stat(path)
		mayBeKey := shared || !filepath.IsAbs(path) // the error of etcd's package would show it
		switch {
		case path == "":
		case err != nil && mayBeKey:
			return fmt.Errorf("--auth-token: %s must be the path of a file: %w", name, errors.Unwrap(err))
		case !shared:
			faults = append(faults, CheckPlainPEM("--auth-token: "+name, path))
		}
	}
	return errors.Join(faults...)
}

// word matches a text that is too short and too plain for a secret.
var word = regexp.MustCompile(`^[a-zA-Z_-]{0,5}$|^(sign|pub|priv)[a-z_-]{0,9}$`)

func showWord(text string) string {
	if word.MatchString(text) {
		return text
	}
	return cmdline.Hidden
}

// CheckPlainPEM returns an error if etcd's packages, which open the file themselves, would read it only in part. They
// report a file that is missing. A pipe is left to them too, because it can be read only once.
func CheckPlainPEM(flag, path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.ReadFile(path)
	if err == nil {
		err = pemfile.CheckPlain(file)
	}
	return faultIf(err != nil, "%s=%s: %w", flag, path, err)
}
