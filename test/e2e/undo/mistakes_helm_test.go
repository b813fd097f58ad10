// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"encoding/json"
	"fmt"
)

// This file has the mistakes that people make with Helm.

var (
	withShop   = typing("helm install shop ./chart")
	badUpgrade = typing("helm upgrade shop ./chart --set image=shop:broken,mode=reckless")
)

var helmMistakes = []mistake{
	{
		name: "helm-reinstall", by: "helm", consents: []string{withSwap}, needsHelm: true,
		prepare: withShop, do: typing("helm uninstall shop"), then: checkRelease,
		later: func(s *site) {
			withShop(s)
			s.expectSwap("shop")
			// The new Service has other addresses, which can't be changed.
			service := s.in(services, "shop")
			s.wanted[service] = s.settle()[service]
		},
	},
	{
		name: "helm-uninstall", by: "helm", needsHelm: true, isShort: true,
		prepare: withShop, do: typing("helm uninstall shop"), then: checkRelease,
	},
	{
		name: "helm-upgrade", by: "helm", needsHelm: true, isShort: true,
		prepare: withShop, do: badUpgrade, then: checkRelease,
	},
	{
		name: "helm-removal", by: "helm", needsHelm: true,
		prepare: withShop, do: typing("helm upgrade shop ./chart --set settings=false,disk=false"), then: checkRelease,
	},
	{
		name: "helm-install", by: "helm", kept: []string{"secrets/shop"}, needsHelm: true,
		prepare: withWeb, do: typing("helm install shop ./chart --set disk=false"), then: checkNoRelease,
	},
}

// checkRelease wants Helm to know only the first revision, and to upgrade it without another password or disk.
func checkRelease(s *site) {
	var history []struct {
		Revision int
		Status   string
	}
	must(s.t, json.Unmarshal(s.run("helm history shop -o json"), &history))
	if got := fmt.Sprint(history); got != "[{1 deployed}]" {
		s.t.Errorf("helm history has %s, want only the deployed revision 1", got)
	}

	s.run("helm upgrade shop ./chart --reuse-values --set image=shop:2")
	containers := field[[]any](s.wanted[s.in(deployments, "shop")], "spec.template.spec.containers")
	item(containers[0]).Object["image"] = "shop:2"
	s.checkState()
}

func checkNoRelease(s *site) {
	s.shell(s.t.Context(), "helm history shop -n "+s.name).check(1, "not found")
}
