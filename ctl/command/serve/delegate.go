// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/authenticatorfactory"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/server/dynamiccertificates"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
)

// The permission to read the past is the verb get on these resources, which exist only in RBAC rules.
const (
	historyGroup = "history.keelson.io"
	// pastResource opens the past of a namespace since it was created.
	pastResource = "past"
	// clusterPastResource also opens the namespaces that were deleted. It counts only for the whole cluster.
	clusterPastResource = "clusterpast"
	// pastSecretsResource also opens Secrets, if the command has --serve-secrets.
	pastSecretsResource = "pastsecrets"
)

// roles are the ClusterRoles of the manifests that grant those resources.
var roles = map[string]string{
	pastResource: "keelson-past", clusterPastResource: "keelson-past-cluster", pastSecretsResource: "keelson-past-secrets",
}

// apiServerTimeout is how long kube-apiserver has for an answer.
const apiServerTimeout = 10 * time.Second

// noRetry leaves retries to the user's program.
var noRetry = wait.Backoff{Steps: 1}

// delegatedAuth leaves authentication and authorization to kube-apiserver.
type delegatedAuth struct {
	authn      authenticator.Request
	authz      authorizer.Authorizer
	namespaces metadata.ResourceInterface
	log        *slog.Logger

	servesSecrets bool
}

// openDelegated gives a server a delegatedAuth. It refuses a cluster that does not run on the source.
func (c *command) openDelegated(ctx context.Context, s *server, address *net.TCPAddr, first instant) (*tls.Config, error) {
	s.log = slog.New(slog.NewTextHandler(c.Err, nil))
	config, err := c.cluster.Config(c.Env.Warn)
	if err != nil {
		return nil, err
	}
	auth, err := newDelegatedAuth(ctx, config, s.log)
	if err != nil {
		return nil, fmt.Errorf("can't set up authentication through kube-apiserver at %s: %w. "+
			"Check that kube-apiserver is reachable, and that this account has the roles in manifests/serve/serve.yaml", config.Host, err)
	}
	// The administrators of another cluster would get the past of this one.
	now, err := auth.currentNamespaces(ctx, metav1.NamespaceSystem)
	if err != nil {
		return nil, fmt.Errorf("can't read the namespace kube-system from kube-apiserver: %w. "+
			"Grant this account the roles in manifests/serve/serve.yaml", err)
	}
	then, err := s.past.namespaces(ctx, first, metav1.NamespaceSystem)
	if err != nil {
		return nil, err
	}
	if !now.same(then, metav1.NamespaceSystem) {
		return nil, fmt.Errorf("kube-apiserver at %s belongs to another cluster (its namespace kube-system differs from the one in the "+
			"data being served). Pass --kubeconfig for the cluster that this data comes from", config.Host)
	}
	certificate, err := c.certificates(ctx, config, s.log)
	if err != nil {
		return nil, err
	}
	auth.servesSecrets = c.serveSecrets
	if s.history, err = openHistoryService(ctx, c.Reader, auth); err != nil {
		return nil, err
	}
	s.auth = auth
	s.log.Info("serving", "address", address.String(), "moment", s.describe(first), "apiserver", config.Host)
	// The authenticator verifies a client's certificate.
	return &tls.Config{GetCertificate: certificate, ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS12}, nil
}

// newDelegatedAuth returns a delegatedAuth, which watches the cluster's client CA until ctx ends.
func newDelegatedAuth(ctx context.Context, config *rest.Config, log *slog.Logger) (*delegatedAuth, error) {
	config.Timeout = 0 // it would end the watch of the CA
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	names, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	d := &delegatedAuth{namespaces: names.Resource(corev1.SchemeGroupVersion.WithResource("namespaces")), log: log}
	clientCA, err := watchClientCA(ctx, client)
	if err != nil {
		return nil, err
	}
	forReviews := rest.CopyConfig(config)
	forReviews.Wrap(func(next http.RoundTripper) http.RoundTripper { return reviewTransport{next} })
	reviews, err := kubernetes.NewForConfig(forReviews)
	if err != nil {
		return nil, err
	}
	// It has no front proxy and no anonymous user, and caches nothing.
	d.authn, _, err = authenticatorfactory.DelegatingAuthenticatorConfig{
		TokenAccessReviewClient: reviews.AuthenticationV1(), TokenAccessReviewTimeout: apiServerTimeout, WebhookRetryBackoff: &noRetry,
		ClientCertificateCAContentProvider: clientCA,
	}.New()
	if err != nil {
		return nil, err
	}
	d.authz, err = authorizerfactory.DelegatingAuthorizerConfig{
		SubjectAccessReviewClient: reviews.AuthorizationV1(), WebhookRetryBackoff: &noRetry,
	}.New()
	if err != nil {
		return nil, err
	}
	_, err = d.may(ctx, pastAttributes(&user.DefaultInfo{Name: user.Anonymous}, pastResource, ""))
	return d, err
}

// watchClientCA returns the CA of client certificates, which kube-apiserver publishes in a ConfigMap.
func watchClientCA(ctx context.Context, client kubernetes.Interface) (dynamiccertificates.CAContentProvider, error) {
	const name = "extension-apiserver-authentication"
	const key = "client-ca-file"
	start, cancel := context.WithTimeout(ctx, apiServerTimeout)
	defer cancel()
	published, err := client.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(start, name, metav1.GetOptions{})
	if err != nil || published.Data[key] == "" { // a cluster may take only tokens
		return nil, err
	}
	clientCA, err := dynamiccertificates.NewDynamicCAFromConfigMapController("client-ca", metav1.NamespaceSystem, name, key, client)
	if err != nil {
		return nil, err
	}
	go clientCA.Run(ctx, 1)
	return clientCA, wait.PollUntilContextCancel(start, 10*time.Millisecond, true, func(context.Context) (bool, error) {
		return len(clientCA.CurrentCABundleContent()) > 0, nil
	})
}

var errNoReview = errors.New("a TokenReview or SubjectAccessReview request to kube-apiserver failed")

// reviewTransport adds errNoReview to each failure. The authenticator's errors do not tell it from a token that is not
// valid.
type reviewTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (m reviewTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := m.next.RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoReview, err)
	}
	if response.StatusCode >= http.StatusBadRequest {
		return nil, errors.Join(fmt.Errorf("%w: %s", errNoReview, response.Status), response.Body.Close())
	}
	return response, nil
}

// unanswered is the error for a user whose request kube-apiserver has not decided. Only the server log has the cause.
func (d *delegatedAuth) unanswered(err error) error {
	d.log.Error("kube-apiserver does not answer", "error", err)
	return apierrors.NewServiceUnavailable("your permissions can't be checked, because the cluster's API server did not " +
		"answer. Try again later")
}

func (d *delegatedAuth) authenticate(r *http.Request) (user.Info, error) {
	found, ok, err := d.authn.AuthenticateRequest(r)
	switch {
	case ok:
		return found.User, nil
	case errors.Is(err, errNoReview):
		return nil, d.unanswered(err)
	}
	return nil, apierrors.NewUnauthorized("the request is not authenticated. " +
		"Send a token or a certificate that the cluster's API server accepts")
}

// pastAttributes returns the attributes that ask whether a user may read the past.
func pastAttributes(who user.Info, resource, namespace string) authorizer.AttributesRecord {
	return authorizer.AttributesRecord{
		User: who, ResourceRequest: true, Verb: "get", APIGroup: historyGroup, Resource: resource, Namespace: namespace,
	}
}

func (d *delegatedAuth) may(ctx context.Context, a authorizer.AttributesRecord) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
	defer cancel()
	decision, _, err := d.authz.Authorize(ctx, a)
	return decision == authorizer.DecisionAllow, err
}

func (d *delegatedAuth) authorize(ctx context.Context, a authorizer.AttributesRecord) error {
	return d.authorizeBy(a, func(one authorizer.AttributesRecord) (bool, error) {
		allowed, err := d.may(ctx, one)
		if err != nil {
			return false, d.unanswered(err)
		}
		return allowed, nil
	})
}

var errNoSecrets = refusal(http.StatusForbidden, "this server runs without --serve-secrets, so it serves no past versions of Secrets. "+
	"Ask an administrator if you need them")

// authorizeBy is the one rule for kubectl and for the plugin: a user needs the right at present, and the roles for the
// past.
func (d *delegatedAuth) authorizeBy(a authorizer.AttributesRecord, may func(authorizer.AttributesRecord) (bool, error)) error {
	needed := []authorizer.AttributesRecord{a}
	if a.ResourceRequest {
		needed = append(needed, pastAttributes(a.User, pastResource, a.Namespace))
	}
	if a.ResourceRequest && a.APIGroup == "" && a.Resource == "secrets" {
		if !d.servesSecrets {
			return errNoSecrets
		}
		needed = append(needed, pastAttributes(a.User, pastSecretsResource, a.Namespace))
	}
	for _, one := range needed {
		allowed, err := may(one)
		if err != nil {
			return err
		}
		if !allowed {
			return forbidden(one)
		}
	}
	return nil
}

// forbidden says which permission a user lacks.
func forbidden(a authorizer.AttributesRecord) error {
	what := fmt.Sprintf("%s resource %q in API group %q", a.Verb, a.Resource, a.APIGroup)
	switch {
	case !a.ResourceRequest:
		what = fmt.Sprintf("%s path %q", a.Verb, a.Path)
	case a.Namespace == "":
		what += " at the cluster scope"
	default:
		what += fmt.Sprintf(" in the namespace %q", a.Namespace)
	}
	if a.APIGroup == historyGroup {
		return refusal(http.StatusForbidden, "User %q cannot %s. Ask an administrator for the ClusterRole %s",
			a.User.GetName(), what, roles[a.Resource])
	}
	return refusal(http.StatusForbidden, "User %q cannot %s", a.User.GetName(), what)
}

func (d *delegatedAuth) allowedNamespaces(ctx context.Context, who user.Info, namespace string) (uids, error) {
	seesAll, err := d.may(ctx, pastAttributes(who, clusterPastResource, ""))
	if seesAll && err == nil {
		return nil, nil
	}
	var now uids
	if err == nil {
		now, err = d.currentNamespaces(ctx, namespace)
	}
	if err != nil {
		return nil, d.unanswered(err)
	}
	return now, nil
}

// currentNamespaces returns the namespaces that exist: that of a name, or all.
func (d *delegatedAuth) currentNamespaces(ctx context.Context, name string) (uids, error) {
	ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
	defer cancel()
	var options metav1.ListOptions
	if name != "" {
		options.FieldSelector = fields.OneTermEqualSelector("metadata.name", name).String()
	}
	list, err := d.namespaces.List(ctx, options)
	if err != nil {
		return nil, err
	}
	found := uids{}
	for _, namespace := range list.Items {
		found[namespace.Name] = namespace.UID
	}
	return found, nil
}

func (d *delegatedAuth) close() {}
