// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"crypto/subtle"
	"embed"
	"encoding/json"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"keelson.io/keelson/ctl/history"
)

//go:embed page
var files embed.FS

// headers keep the token and the objects inside the page. With Trusted Types and no policy for them, a script can't
// turn text into markup.
var headers = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"Referrer-Policy":              "no-referrer",
	"Cache-Control":                "no-store",
	"X-Content-Type-Options":       "nosniff",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
}

// contentTypes are fixed, since the machine's table may be wrong, and browsers then refuse a module.
var contentTypes = map[string]string{".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml", "": "text/plain"}

// guard passes only those requests on that read below /TOKEN/ and name this machine.
func guard(token string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range headers {
			w.Header().Set(name, value)
		}
		// Another site can point its name at 127.0.0.1. Any port is fine: ssh -L may use another one.
		host := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
		given, _, slash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case !slices.Contains([]string{"127.0.0.1", "localhost", "::1"}, host):
			http.Error(w, "The host in the URL must be 127.0.0.1 or localhost. From another machine, use ssh -L.", http.StatusForbidden)
		case subtle.ConstantTimeCompare([]byte(given), []byte(token)) != 1:
			http.Error(w, "Open the complete URL that the command printed. The URL changes at each start.", http.StatusForbidden)
		case r.Method != http.MethodGet:
			w.Header().Set("Allow", http.MethodGet)
			http.Error(w, "The page is read-only.", http.StatusMethodNotAllowed)
		case !slash:
			http.Redirect(w, r, "/"+token+"/", http.StatusFound)
		default:
			http.StripPrefix("/"+token, next).ServeHTTP(w, r)
		}
	})
}

func routes(source *reader) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", serveFile)
	mux.HandleFunc("/api/view", func(w http.ResponseWriter, r *http.Request) {
		c, err := parseChoice(r.URL.Query())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer(w, source.writes.Load().view(c, source.builder))
	})
	mux.HandleFunc("/api/change", func(w http.ResponseWriter, r *http.Request) { serveChange(w, r, source) })
	mux.HandleFunc("/api/plan", func(w http.ResponseWriter, r *http.Request) { servePlan(w, r, source) })
	mux.HandleFunc("/api/load", func(w http.ResponseWriter, r *http.Request) {
		if err := source.load(r.Context()); err != nil {
			http.Error(w, messageOf(err), http.StatusBadGateway)
			return
		}
		answer(w, source.writes.Load().about)
	})
	return mux
}

func serveFile(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Path
	if name == "/" {
		name = "/index.html"
	}
	content, err := files.ReadFile("page" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)]+"; charset=utf-8")
	_, _ = w.Write(content) // the browser may have gone
}

// change is what the page shows about one write. The commands are of use without a diff, too.
type change struct {
	Row      row       `json:"row"` // the list may not have it, if the URL has opened the change
	Diff     string    `json:"diff"`
	Problem  string    `json:"problem"` // why there is no diff
	Warnings []string  `json:"warnings"`
	Commands []command `json:"commands"`
}

func serveChange(w http.ResponseWriter, r *http.Request, source *reader) {
	q := r.URL.Query()
	all := source.writes.Load()
	revision, err := strconv.ParseInt(q.Get("revision"), 10, 64)
	one := all.find(history.Edit{Revision: revision, Namespace: original(q.Get("namespace")), Object: original(q.Get("object"))})
	if err != nil || one == nil {
		http.Error(w, "the history has no such write", http.StatusNotFound)
		return
	}
	c := change{Row: newRow(&choice{byRevision: q.Get("axis") == "revision"}, one)}
	_, c.Commands = source.builder.forPeriod(all, []*write{one})
	if c.Diff, c.Warnings, err = source.difference(r.Context(), one); err != nil {
		c.Problem = messageOf(err)
	}
	answer(w, c)
}

func servePlan(w http.ResponseWriter, r *http.Request, source *reader) {
	c, err := parseChoice(r.URL.Query())
	if err != nil || len(c.incidents) == 0 {
		http.Error(w, "the URL names no incident", http.StatusBadRequest)
		return
	}
	made, err := source.plan(r.Context(), planRequest{c.incidents, c.namespace})
	if err != nil {
		http.Error(w, messageOf(err), http.StatusBadGateway)
		return
	}
	answer(w, made)
}

func answer(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value) // the browser may have gone
}
