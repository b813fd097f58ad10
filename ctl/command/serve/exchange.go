// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"

	"keelson.io/keelson/ctl/cli"
)

// transferTimeout is how long a client has to take a part of an answer, or to send a body. The request counts as
// working meanwhile.
const transferTimeout = time.Minute

// exchange is a request with its user, its point in time and its answer.
type exchange struct {
	http.ResponseWriter
	request *http.Request

	user user.Info
	info *request.RequestInfo // of the path without /at/
	at   instant
	code int   // once the answer has begun
	call *call // of the plugin
}

// reasons are those of the codes that refusal takes.
var reasons = map[int]metav1.StatusReason{
	http.StatusBadRequest: metav1.StatusReasonBadRequest, http.StatusForbidden: metav1.StatusReasonForbidden,
	http.StatusNotFound: metav1.StatusReasonNotFound, http.StatusMethodNotAllowed: metav1.StatusReasonMethodNotAllowed,
	http.StatusNotAcceptable: metav1.StatusReasonNotAcceptable, http.StatusGone: metav1.StatusReasonGone,
	http.StatusInternalServerError: metav1.StatusReasonInternalError,
	http.StatusServiceUnavailable:  metav1.StatusReasonServiceUnavailable,
}

// refusal returns an error that a client gets with a code.
func refusal(code int, format string, args ...any) *apierrors.StatusError {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: int32(code), Reason: reasons[code], Message: fmt.Sprintf(format, args...),
	}}
}

var errNoPath = refusal(http.StatusNotFound, "the server could not find the requested resource")

// warn adds a warning, which kubectl prints. It has no effect once the answer has begun.
func (x *exchange) warn(text string) {
	header, err := utilnet.NewWarningHeader(299, "-", cli.Printable(text))
	if err == nil && !slices.Contains(x.Header().Values("Warning"), header) {
		x.Header().Add("Warning", header)
	}
}

// write sends a part of the answer. The code counts for the first one.
func (x *exchange) write(code int, data []byte) error {
	control := http.NewResponseController(x.ResponseWriter)
	if err := control.SetWriteDeadline(time.Now().Add(transferTimeout)); err != nil {
		return err
	}
	if x.code == 0 {
		x.code = code
		x.WriteHeader(code)
	}
	if _, err := x.Write(data); err != nil {
		return err
	}
	return errors.Join(control.Flush(), control.SetWriteDeadline(time.Time{}))
}

// send sends a whole answer.
func (x *exchange) send(code int, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return x.write(code, append(data, '\n'))
}

// fail sends an error. An answer that has begun is cut off, so that no client takes it for a whole one.
func (x *exchange) fail(err error) {
	if x.code != 0 {
		// The server takes this for the order to end the stream.
		panic(http.ErrAbortHandler)
	}
	known, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok {
		known = refusal(http.StatusInternalServerError, "%v", err)
	}
	status := known.Status()
	status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	if seconds, ok := apierrors.SuggestsClientDelay(known); ok {
		x.Header().Set("Retry-After", strconv.Itoa(seconds))
	}
	if x.hidesErrors() {
		x.warn(status.Message)
	}
	_ = x.send(int(status.Code), status) // the client may have gone
}

// hidesErrors says whether kubectl would not show the text of an error: it drops that of discovery, and "describe" goes
// on without the Events of an object.
func (x *exchange) hidesErrors() bool {
	if x.info == nil {
		return true
	}
	if isDiscovery(x.info) {
		return true
	}
	isEvents := x.info.Resource == "events" && (x.info.APIGroup == "" || x.info.APIGroup == "events.k8s.io")
	return isEvents && strings.Contains(x.info.FieldSelector, "involvedObject.")
}
