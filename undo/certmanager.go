// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"strings"

	"keelson.io/keelson/internal/cmdline"
)

const certificateRequests = "certificaterequests.cert-manager.io"

// certificateOf returns the Certificate of cert-manager that a Secret or a request belongs to, or "".
func (p *planner) certificateOf(h *KeyHistory) string {
	o, _ := p.Load(h, h.Last()) // Text takes nil, and the step reports the error
	return Text(o, "metadata", "annotations", "cert-manager.io/certificate-name")
}

// guardOldKey holds back the revert of a key that cert-manager would replace a moment after the read-back.
// cert-manager compares the key with that of the Certificate's last request, if that still exists.
func (p *planner) guardOldKey(c *change) {
	if !c.Is(Secrets) || Text(c.now, "data", "tls.key") == Text(c.target, "data", "tls.key") {
		return
	}
	certificate := p.certificateOf(c.KeyHistory)
	var requests []string
	for _, h := range p.existing.all {
		isNewer := h.Object.Namespace == c.Object.Namespace && h.Last().Created > c.Then && h.Is(certificateRequests)
		if isNewer && certificate != "" && p.certificateOf(h) == certificate {
			requests = append(requests, cmdline.Quote(h.Name()))
		}
	}
	if len(requests) > 0 {
		c.holdBack(fmt.Sprintf("cert-manager would replace the old key, because it differs from the key in the latest "+
			`CertificateRequest. Run "%s", and then run this command again`,
			p.Commands.Kubectl("delete %s -n %s", strings.Join(requests, " "), cmdline.Quote(c.Object.Namespace))))
	}
}
