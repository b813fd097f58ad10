// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// hook is the webhook of all bundles. It marks each widget that is written. Like a real one, it is down while the
// Deployment web of the bundle does not exist.
type hook struct {
	plane   *plane
	url, ca string
}

func serveHook(t *testing.T, p *plane) *hook {
	t.Helper()
	h := &hook{plane: p}
	server := httptest.NewTLSServer(h)
	t.Cleanup(server.Close)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	h.url = server.URL
	h.ca = base64.StdEncoding.EncodeToString(certificate)
	return h
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var review admissionv1.AdmissionReview
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil || review.Request == nil {
		http.Error(w, "no review", http.StatusBadRequest)
		return
	}
	workloads := h.plane.cluster.Client().AppsV1().Deployments(review.Request.Namespace)
	if _, err := workloads.Get(r.Context(), "web", metav1.GetOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	review.Response = &admissionv1.AdmissionResponse{
		UID: review.Request.UID, Allowed: true, PatchType: new(admissionv1.PatchTypeJSONPatch),
		Patch: []byte(`[{"op": "add", "path": "/spec/checked", "value": true}]`),
	}
	review.Request = nil
	if err := json.NewEncoder(w).Encode(review); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}
