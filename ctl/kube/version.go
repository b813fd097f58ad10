// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"runtime/debug"

	"k8s.io/apimachinery/pkg/util/version"
)

// Newer says whether the server is of a later release than the types in this program. These drop the fields that they
// don't know when a built-in object is decoded.
func (c *Client) Newer(ctx context.Context) (bool, error) {
	var server struct {
		GitVersion string `json:"gitVersion"`
	}
	if err := c.ask(ctx, "/version", &server); err != nil {
		return false, err
	}
	return laterMinor(server.GitVersion, Module()), nil
}

// Module returns the version of the types in this program, such as v0.37.3. It is empty if the build does not say it.
func Module() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == "k8s.io/api" {
				return module.Version
			}
		}
	}
	return ""
}

// laterMinor compares a release of Kubernetes, such as v1.34.1+k3s1, with one of its modules, such as v0.34.0.
func laterMinor(release, module string) bool {
	a, errA := version.ParseGeneric(release)
	b, errB := version.ParseGeneric(module)
	return errA == nil && errB == nil && a.Minor() > b.Minor()
}
