// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
)

// auth authenticates and authorizes requests. Its errors are for the user.
type auth interface {
	authenticate(*http.Request) (user.Info, error)
	authorize(context.Context, authorizer.AttributesRecord) error
	// allowedNamespaces returns the namespaces to whose past a user is confined, or nil if there is no such limit. With
	// a name, it returns no other one.
	allowedNamespaces(ctx context.Context, who user.Info, name string) (uids, error)
	close()
}

// server is the handler of all requests.
type server struct {
	past    *past
	auth    auth
	history *historyService // nil without --delegate
	limiter *limiter
	log     *slog.Logger
	reveal  bool
	// fixed is the instant of requests that name none. Nil stands for the newest one.
	fixed *instant
	// open counts the requests, also those whose user is not known yet.
	open atomic.Int64
}

// describe says what requests without a point in time get. first is their instant at the start.
func (s *server) describe(first instant) string {
	if s.fixed == nil && s.past.reader.From.Runs() {
		return "the present"
	}
	if first.Time.IsZero() {
		return fmt.Sprint("revision ", first.Revision)
	}
	return fmt.Sprintf("revision %d (%s)", first.Revision, versions.ShowTime(first.Time))
}

// ServeHTTP implements http.Handler.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/livez" { // for the kubelet, which has no credentials
		_, _ = fmt.Fprintln(w, "ok")
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	x := &exchange{ResponseWriter: w, request: r}
	var err error
	defer func(began time.Time) { s.logRequest(x, time.Since(began), err) }(time.Now())
	err = s.admit(x)
	switch {
	case x.call != nil:
		x.call.end(err)
	case err != nil:
		x.fail(err)
	}
}

// logRequest logs a request that has ended.
func (s *server) logRequest(x *exchange, took time.Duration, err error) {
	name := ""
	if x.user != nil {
		name = x.user.GetName()
	}
	values := []any{
		"user", name, "from", x.request.RemoteAddr, "method", x.request.Method, "url", x.request.URL.RequestURI(),
		"revision", x.at.Revision, "code", x.code, "took", took.Round(time.Millisecond),
	}
	if x.call != nil {
		values = append(values, x.call.logValues()...)
	}
	if err != nil {
		values = append(values, "error", err)
	} else if x.call != nil && x.call.isEmpty() { // a watch makes such a call each second
		return
	}
	s.log.Info("request", values...)
}

var paths = request.RequestInfoFactory{APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api")}

// admit answers a request if its user may make it.
func (s *server) admit(x *exchange) (err error) {
	defer s.open.Add(-1)
	if s.open.Add(1) > maxOpen {
		return errBusy
	}
	if x.user, err = s.auth.authenticate(x.request); err != nil {
		return err
	}
	limits, closeRequest, err := s.limiter.open(accountOf(x.user.GetName()))
	if err != nil {
		return err
	}
	defer closeRequest()
	// To ignore such a header would answer for another user than the client expects.
	for name := range x.request.Header {
		if strings.HasPrefix(name, "Impersonate-") {
			return refusal(http.StatusForbidden, "this server does not support impersonation. Remove --as")
		}
	}
	if s.history != nil && x.request.URL.Path == service.Path {
		return s.history.answer(x, limits)
	}
	when, err := x.parsePath()
	if err != nil {
		return err
	}
	if isReview(x.info) {
		return s.review(x)
	}
	i := x.info
	err = s.allows(x.request.Context(), authorizer.AttributesRecord{
		User: x.user, Verb: i.Verb, ResourceRequest: i.IsResourceRequest, Path: i.Path, APIGroup: i.APIGroup, APIVersion: i.APIVersion,
		Resource: i.Resource, Subresource: i.Subresource, Namespace: i.Namespace, Name: i.Name,
	})
	if err != nil {
		return err
	}
	done, err := s.limiter.acquire(x.request.Context(), limits)
	if err != nil {
		return err
	}
	defer done()
	return s.answer(x, when, done)
}

// parsePath sets info, and returns the point in time in the path, if it has one.
func (x *exchange) parsePath() (when string, err error) {
	url := *x.request.URL
	if rest, ok := strings.CutPrefix(url.Path, "/at/"); ok {
		when, rest, _ = strings.Cut(rest, "/")
		url.Path = "/" + rest
		if when == "" { // an environment variable may be unset
			return "", refusal(http.StatusBadRequest, "the point in time after /at/ is missing. Add one, such as %s", versions.MomentHelp)
		}
	}
	// A path with an empty part or with dots could mean one namespace to the authorizer, and another one to the store.
	if clean := path.Clean(url.Path); clean != url.Path && clean+"/" != url.Path {
		return "", errNoPath
	}
	if x.info, err = paths.NewRequestInfo(&http.Request{Method: x.request.Method, URL: &url}); err != nil {
		return "", errNoPath
	}
	// The path /watch/ would hide the method from the authorizer.
	if x.request.Method != http.MethodGet && !isReview(x.info) {
		return "", errReadOnly
	}
	return when, nil
}

var errReadOnly = refusal(http.StatusMethodNotAllowed, "this view of the past is read-only. "+
	"To restore objects, use keelson's commands \"revert\" or \"undelete\"")

// allows returns nil if a request would be answered.
func (s *server) allows(ctx context.Context, a authorizer.AttributesRecord) error {
	switch {
	case !slices.Contains(verbs, a.Verb):
		return errReadOnly
	case a.Subresource != "":
		return refusal(http.StatusMethodNotAllowed, "this server only serves whole objects, not the subresource %s", a.Subresource)
	}
	return s.auth.authorize(ctx, a)
}

func isDiscovery(i *request.RequestInfo) bool {
	root, _, _ := strings.Cut(strings.TrimPrefix(i.Path, "/"), "/")
	return !i.IsResourceRequest && paths.APIPrefixes.Has(root)
}

// answer answers a request that is allowed. It calls done if the rest of the request does not count as working.
func (s *server) answer(x *exchange, when string, done func()) error {
	switch {
	case x.info.Path == "/version":
		return x.send(http.StatusOK, kubernetesVersion())
	case !x.info.IsResourceRequest && !isDiscovery(x.info):
		return errNoPath
	}
	q, err := parseQuery(x.request)
	if err != nil {
		return err
	}
	ctx := x.request.Context()
	if x.at, err = s.instantOf(ctx, when, q); err != nil {
		return err
	}
	if x.at.warning != "" {
		x.warn(x.at.warning)
	}
	c, err := s.past.catalog(ctx, x.at)
	if err != nil {
		return err
	}
	if !x.info.IsResourceRequest {
		return x.discover(c)
	}
	o, err := s.objectsOf(x, c, q)
	if err != nil {
		return err
	}
	switch x.info.Verb {
	case "get":
		return o.get()
	case "list":
		return o.list()
	}
	return o.watch(done)
}

// instantOf returns the instant of a request. when is the point in time in its path.
func (s *server) instantOf(ctx context.Context, when string, q query) (instant, error) {
	switch {
	case q.token != nil:
		return q.token.At, nil
	case when == "" && s.fixed != nil:
		return *s.fixed, nil
	}
	at, err := versions.ParseMoment("at", when, versions.Newest)
	if err != nil {
		return instant{}, refusal(http.StatusBadRequest, "/at/%s: %v", when, errors.Unwrap(err))
	}
	return s.past.resolve(ctx, at)
}
