// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// The kinds of roles.
const (
	WebIdentity = "web-identity"
	Container   = "container"
	Instance    = "instance"
)

// The environment variables by which a platform offers a role.
const (
	tokenFile   = "AWS_WEB_IDENTITY_TOKEN_FILE"
	relativeURI = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
	fullURI     = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
)

// Role says which service gives temporary keys.
type Role struct {
	// Kind is WebIdentity, Container or Instance.
	Kind string
	// Endpoint is the scheme and host of the service; empty: that of the environment variables, or else Amazon's.
	Endpoint string
	// Region chooses Amazon's token service, unless AWS_REGION does.
	Region    string
	Transport *http.Transport
}

// Load returns the keys of the role. It asks no service yet.
func (r Role) Load(clock clockwork.Clock) (*Keys, error) {
	endpoint, err := r.endpoint()
	if err != nil {
		return nil, fmt.Errorf("cannot use the role %s: %w", r.Kind, err)
	}
	transport := r.Transport.Clone()
	transport.DisableKeepAlives = true // the next request is an hour away
	if r.Kind != WebIdentity {
		transport.Proxy = nil // it would see the keys, or answer with those of its own machine
	}
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse // the token is for this service only
	}}
	return &Keys{clock: clock, held: new(held), from: r.Kind + " " + endpoint, fetch: func(ctx context.Context) (credentials.Value, error) {
		provider := &credentials.IAM{Client: client, Endpoint: endpoint, Region: r.Region}
		value, err := provider.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
		if refusal, ok := errors.AsType[credentials.ErrorResponse](err); ok { // its message may repeat the token
			err = fmt.Errorf("the token service rejected the request with %.64q. "+
				"Check AWS_ROLE_ARN, and check that the role trusts this token", refusal.STSError.Code)
		}
		incomplete := value.AccessKeyID == "" || value.SecretAccessKey == ""
		if err == nil && incomplete {
			err = errors.New("the response contains no access key or no secret key")
		}
		if err != nil {
			return value, fmt.Errorf("cannot get keys for the role %s: %w", r.Kind, cmp.Or(context.Cause(ctx), err))
		}
		return value, nil
	}}, nil
}

// endpoint returns the address for minio-go's provider. That provider chooses the kind by the environment variables, so
// it is an error if they would lead it to another kind.
func (r Role) endpoint() (string, error) {
	offered := Instance
	by := "" // the last environment variable that is set counts
	for _, v := range []struct{ name, kind string }{{fullURI, Container}, {relativeURI, Container}, {tokenFile, WebIdentity}} {
		if os.Getenv(v.name) != "" {
			offered = v.kind
			by = v.name
		}
	}
	switch {
	case r.Kind == WebIdentity && by != tokenFile:
		return "", errors.New(tokenFile + " is not set. On EKS, annotate the service account with eks.amazonaws.com/role-arn")
	case r.Kind == Container && os.Getenv(relativeURI)+os.Getenv(fullURI) == "":
		return "", errors.New("neither " + fullURI + " nor " + relativeURI + " is set. ECS and EKS Pod Identity normally set one of them")
	case r.Kind != offered:
		return "", fmt.Errorf("the environment variable %s selects the role %s instead. Choose that role, or unset the variable",
			by, offered)
	case by == tokenFile:
		return cmp.Or(r.Endpoint, os.Getenv("AWS_ENDPOINT_URL_STS")), nil
	case by == relativeURI:
		return cmp.Or(r.Endpoint, credentials.DefaultECSRoleEndpoint) + os.Getenv(relativeURI), nil
	case by == fullURI && r.Endpoint != "":
		return "", errors.New("both the role endpoint and " + fullURI + " are set. Set only one of them")
	case by == fullURI:
		return "", nil
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return "", errors.New("AWS_EC2_METADATA_DISABLED disables the instance metadata service")
	}
	return cmp.Or(r.Endpoint, strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")), nil
}
