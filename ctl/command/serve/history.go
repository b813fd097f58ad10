// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/cache"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
)

const (
	// callTimeout ends a call whose user takes the answer ever so slowly.
	callTimeout = 10 * time.Minute
	// maxLoggedSecrets bounds the names in one line of the log.
	maxLoggedSecrets = 1000
)

// historyService answers the calls of the plugin, which package service describes.
type historyService struct {
	auth      *delegatedAuth
	prefix    string
	keys      source.Keys
	sources   *pool // nil if the command reads a file
	decisions *cache.LRUExpireCache
}

func openHistoryService(ctx context.Context, r *history.Reader, auth *delegatedAuth) (h *historyService, err error) {
	h = &historyService{auth: auth, prefix: r.Prefix, keys: r.From.Keys, decisions: cache.NewLRUExpireCache(maxDecisions)}
	if r.From.Runs() {
		h.sources, err = openPool(ctx, &r.From)
	}
	return h, err
}

// close may be called on nil.
func (h *historyService) close() {
	if h != nil && h.sources != nil {
		h.sources.close()
	}
}

// answer answers a call, except for its End. A user without a role never gets as far as a source.
func (h *historyService) answer(x *exchange, limits *userLimits) error {
	if h.sources == nil {
		return refusal(http.StatusNotFound, "it serves a snapshot or a stopped member, and only to kubectl. Use a service that reads a running member")
	}
	ctx, cancel := context.WithTimeout(x.request.Context(), callTimeout)
	defer cancel()
	if err := limits.calling.Acquire(ctx, 1); err != nil {
		return err
	}
	defer limits.calling.Release(1)
	request, err := readRequest(x)
	if err != nil {
		return err
	}
	x.Header().Set("Content-Type", "application/cbor-seq")
	x.call = &call{request: request, out: bufio.NewWriterSize(answerWriter{x}, sendBytes), counts: map[string]int{}}
	v := &view{historyService: h, call: x.call, user: x.user, decided: map[permission]bool{}, refusals: map[area]error{}}
	if err := v.needPast(ctx, request.Namespace); err != nil {
		return err
	}
	return h.sources.use(ctx, func(from *pooled) error {
		if err := from.catchUp(ctx, h.prefix, request.Newest); err != nil {
			return fmt.Errorf("the history service can't reach the datastore: %w. Try again later", err)
		}
		v.source = from
		return v.answer(ctx)
	})
}

func readRequest(x *exchange) (request service.Request, _ error) {
	control := http.NewResponseController(x.ResponseWriter)
	if err := control.SetReadDeadline(time.Now().Add(transferTimeout)); err != nil {
		return request, err
	}
	body, err := io.ReadAll(http.MaxBytesReader(x.ResponseWriter, x.request.Body, service.MaxRequestBytes))
	if err == nil {
		err = service.RequestDecoding.Unmarshal(body, &request)
	}
	if err != nil {
		return request, refusal(http.StatusBadRequest, "the service can't read the request: %v. Use a plugin of the service's version", err)
	}
	return request, control.SetReadDeadline(time.Time{}) // it would end a long answer in HTTP/1.1
}

// call is a request of the plugin with its answer.
type call struct {
	request service.Request
	out     *bufio.Writer
	result  service.End

	// counts has the versions that were sent, by resource. secrets has the Secrets whose content was among them.
	counts  map[string]int
	secrets []string
}

// answerWriter writes with the time limit of an exchange.
type answerWriter struct{ x *exchange }

// Write implements io.Writer.
func (w answerWriter) Write(data []byte) (int, error) {
	if err := w.x.write(http.StatusOK, data); err != nil {
		return 0, err
	}
	return len(data), nil
}

// send sends a version that the user may read.
func (c *call) send(v versions.Version) error {
	resource := cli.ResourceName(v.Object.Group, v.Object.Resource)
	c.counts[resource]++
	isWholeSecret := resource == secrets.Plural && v.Value != nil && !v.IsPartial()
	name := v.Object.Namespace + "/" + v.Object.Name
	if isWholeSecret && len(c.secrets) < maxLoggedSecrets && !slices.Contains(c.secrets, name) {
		c.secrets = append(c.secrets, name)
	}
	return service.Encoding.NewEncoder(c.out).Encode(service.Answer{Version: &v})
}

// end sends the result, or an error in its place.
func (c *call) end(err error) {
	if err != nil {
		failure := &service.Failure{Code: http.StatusInternalServerError, Message: err.Error()}
		if known, ok := errors.AsType[*apierrors.StatusError](err); ok {
			failure.Code = int(known.ErrStatus.Code)
		} else if errors.Is(err, versions.ErrDeleted) {
			failure.Code = http.StatusGone
		}
		c.result = service.End{Failure: failure}
	}
	// The client may have gone.
	_ = service.Encoding.NewEncoder(c.out).Encode(service.Answer{End: &c.result})
	_ = c.out.Flush()
}

// isEmpty says that the user has learned nothing about any object.
func (c *call) isEmpty() bool {
	r := c.result
	return len(c.counts)+len(r.Hidden)+len(r.Possible)+len(r.Living)+len(r.Pending) == 0
}

// logValues say what was read.
func (c *call) logValues() []any {
	var read []string
	for _, resource := range slices.Sorted(maps.Keys(c.counts)) {
		read = append(read, fmt.Sprint(resource, ":", c.counts[resource]))
	}
	values := []any{"namespace", c.request.Namespace, "read", strings.Join(read, ",")}
	if period := c.result.Period; period.Until != 0 {
		values = append(values, "since", period.Since, "until", period.Until)
	}
	if q := c.request.Query; q != nil && q.Name != "" {
		values = append(values, "name", q.Name)
	}
	if len(c.secrets) > 0 {
		values = append(values, "secrets", strings.Join(c.secrets, ","))
	}
	return values
}
