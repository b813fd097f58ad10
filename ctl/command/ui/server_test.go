// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestOnlyReadsWithTokenAndLocalHostPass(t *testing.T) {
	source := &reader{}
	source.writes.Store(sample())
	handler := guard("TOKEN", routes(source))
	for request, want := range map[string]int{
		"GET 127.0.0.1:1 /TOKEN/":                        http.StatusOK,
		"GET localhost:9999 /TOKEN/api/view":             http.StatusOK,
		"GET [::1]:2 /TOKEN/uplot/LICENSE":               http.StatusOK,
		"GET localhost /TOKEN":                           http.StatusFound,
		"GET localhost /":                                http.StatusForbidden,
		"GET localhost /api/view":                        http.StatusForbidden,
		"GET localhost /TOKE/api/view":                   http.StatusForbidden,
		"GET localhost /TOKENS/api/view":                 http.StatusForbidden,
		"GET example.com /TOKEN/api/view":                http.StatusForbidden,
		"GET localhost.example.com:1 /TOKEN/api/view":    http.StatusForbidden,
		"POST localhost /TOKEN/api/load":                 http.StatusMethodNotAllowed,
		"GET localhost /TOKEN/uplot":                     http.StatusNotFound,
		"GET localhost /TOKEN/api/view?page=x":           http.StatusBadRequest,
		"GET localhost /TOKEN/api/plan":                  http.StatusBadRequest,
		"GET localhost /TOKEN/api/change?revision=99999": http.StatusNotFound,
	} {
		parts := strings.Fields(request)
		r := httptest.NewRequest(parts[0], parts[2], nil)
		w := httptest.NewRecorder()
		r.Host = parts[1]
		handler.ServeHTTP(w, r)
		body := w.Body.String()
		leaksToken := want == http.StatusForbidden && strings.Contains(body, "TOKEN")
		if w.Code != want || leaksToken {
			t.Errorf("%s: got %d %.80q, want %d", request, w.Code, body, want)
		}
		h := w.Header()
		if h.Get("Cache-Control") != "no-store" || h.Get("Referrer-Policy") != "no-referrer" ||
			!strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none';") {
			t.Errorf("%s: the headers are %v", request, h)
		}
	}
}
