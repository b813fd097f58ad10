// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package service reaches the history service, for a user who may not exec in a member's Pod, or who lacks a key.
//
//	keelsonctl on the user's machine                      Source (client.go) is a versions.Source
//	    |  HTTPS with the user's own credential               protocol.go
//	    |  to a URL, or inside the stream of pods/portforward     route.go, tunnel.go
//	"keelsonctl serve --delegate"                         package command/serve says who may read what
//	    |  gRPC over TLS, with the service's certificate
//	the members
//
// The service only reads. An undo writes with the user's kubeconfig, as it does through the relay.
//
// A credential goes to only two places. One is the Pod of a fixed name in kube-system, after it has shown the
// certificate that kube-apiserver has in a ConfigMap. The other is the URL that the user has named. No redirect is
// followed, and the kubeconfig's settings for trusting kube-apiserver don't apply.
//
// Each call is authenticated and authorized by itself. A watch is therefore a series of calls, and no stream outlives
// a role (follow.go).
package service
