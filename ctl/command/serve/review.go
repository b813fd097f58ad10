// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"io"
	"net/http"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/kubernetes/scheme"
)

// maxReviewBytes is many times the size of a review.
const maxReviewBytes = 64 << 10

// isReview says whether a client asks what it may do. k9s shows nothing without an answer.
func isReview(i *request.RequestInfo) bool {
	return i.Verb == "create" && i.Path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
}

// review says whether a request would be allowed here.
func (s *server) review(x *exchange) error {
	if err := http.NewResponseController(x.ResponseWriter).SetReadDeadline(time.Now().Add(transferTimeout)); err != nil {
		return err
	}
	body, err := io.ReadAll(http.MaxBytesReader(x.ResponseWriter, x.request.Body, maxReviewBytes))
	var review authorizationv1.SelfSubjectAccessReview
	if err == nil {
		_, _, err = scheme.Codecs.UniversalDeserializer().Decode(body, nil, &review)
	}
	a := authorizer.AttributesRecord{User: x.user}
	r := review.Spec.ResourceAttributes
	nonResource := review.Spec.NonResourceAttributes
	switch {
	case err != nil:
		return refusal(http.StatusBadRequest, "the request body is not a valid SelfSubjectAccessReview: %v", err)
	case r != nil:
		a.ResourceRequest = true
		a.Verb = r.Verb
		a.APIGroup = r.Group
		a.Resource = r.Resource
		a.Subresource = r.Subresource
		a.Namespace = r.Namespace
		a.Name = r.Name
	case nonResource != nil:
		a.Verb = nonResource.Verb
		a.Path = nonResource.Path
	default:
		return refusal(http.StatusBadRequest, "the SelfSubjectAccessReview must contain resourceAttributes or nonResourceAttributes")
	}
	err = s.allows(x.request.Context(), a)
	if apierrors.IsServiceUnavailable(err) {
		return err
	}
	review.TypeMeta = typeOf(authorizationv1.SchemeGroupVersion.WithKind("SelfSubjectAccessReview"))
	review.Status = authorizationv1.SubjectAccessReviewStatus{Allowed: err == nil}
	if err != nil {
		review.Status.Reason = err.Error()
	}
	return x.send(http.StatusCreated, review)
}
