// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"encoding/base64"
	"encoding/json"
	"net/http"

	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/versions"
)

// query has the parameters of a request.
type query struct {
	internalversion.ListOptions
	token *token // nil for the first page
}

// token says where a list continues.
type token struct {
	At instant `json:"at"`
	// After is the key of the last object that the user has got. The next one may be hidden.
	After string `json:"after"`
}

func (t token) encode() (string, error) {
	data, err := json.Marshal(t)
	return base64.RawURLEncoding.EncodeToString(data), err
}

func parseQuery(r *http.Request) (q query, _ error) {
	if err := scheme.ParameterCodec.DecodeParameters(r.URL.Query(), metav1.SchemeGroupVersion, &q.ListOptions); err != nil {
		return q, refusal(http.StatusBadRequest, "%v", err)
	}
	if q.LabelSelector == nil {
		q.LabelSelector = labels.Everything()
	}
	if q.FieldSelector == nil {
		q.FieldSelector = fields.Everything()
	}
	if q.Continue == "" {
		return q, nil
	}
	q.token = new(token)
	data, err := base64.RawURLEncoding.DecodeString(q.Continue)
	if err == nil {
		err = json.Unmarshal(data, q.token)
	}
	// Both ends would mean the newest revision, which may change between the check of a namespace and its objects.
	if revision := q.token.At.Revision; err != nil || revision <= 0 || revision == versions.Newest.Revision {
		return q, refusal(http.StatusBadRequest, "the continue token was not issued by this server. Restart the list from the beginning")
	}
	return q, nil
}
