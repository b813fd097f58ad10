// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/internal/pemfile"
	"keelson.io/keelson/internal/timer"
)

const (
	// publishedLife outlasts any process. The key ends with the process, and the next one replaces the certificate.
	publishedLife = 20 * 365 * 24 * time.Hour
	// publishEvery puts the certificate back after a deployment tool, or a restore of the cluster, has replaced it.
	publishEvery = time.Minute
)

// getCertificate is that of tls.Config.
type getCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error)

// certificates returns the published certificate for the plugin's tunnel, and that of the files for other host names.
func (c *command) certificates(ctx context.Context, config *rest.Config, log *slog.Logger) (_ getCertificate, err error) {
	var fromFiles getCertificate
	if c.certFile != "" {
		fromFiles, err = reloadingCertificate(c.certFile, c.keyFile, log)
	}
	if err != nil || !c.publishes {
		return fromFiles, err
	}
	published, err := publishCertificate(ctx, config, log)
	if err != nil {
		return nil, fmt.Errorf("can't write the certificate to the ConfigMap kube-system/%s: %w. "+
			"Create the ConfigMap and this account's roles from manifests/history", service.ConfigMap, err)
	}
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if fromFiles == nil || hello.ServerName == service.TunnelHost {
			return &published, nil
		}
		return fromFiles(hello)
	}, nil
}

// publishCertificate makes a key that never leaves the process. It keeps the certificate in the ConfigMap until ctx
// ends.
func publishCertificate(ctx context.Context, config *rest.Config, log *slog.Logger) (tls.Certificate, error) {
	certificate, key, err := cert.GenerateSelfSignedCertKeyWithOptions(cert.SelfSignedCertKeyOptions{Host: service.TunnelHost, MaxAge: publishedLife})
	if err != nil {
		return tls.Certificate{}, err
	}
	patch, err := json.Marshal(corev1.ConfigMap{Data: map[string]string{service.CertificateKey: string(certificate)}})
	if err != nil {
		return tls.Certificate{}, err
	}
	client, err := coreclient.NewForConfig(config)
	if err != nil {
		return tls.Certificate{}, err
	}
	publish := func() error {
		ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
		defer cancel()
		_, err := client.ConfigMaps(metav1.NamespaceSystem).Patch(ctx, service.ConfigMap, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	}
	if err := publish(); err != nil {
		return tls.Certificate{}, err
	}
	go timer.Every(ctx, clockwork.NewRealClock(), publishEvery, func() {
		if err := publish(); err != nil && ctx.Err() == nil {
			log.Warn("can't write the certificate to its ConfigMap, and will try again in a minute", "error", err)
		}
	})
	return tls.X509KeyPair(certificate, key)
}

// reloadingCertificate reads a certificate for each connection, so that a new one needs no restart.
func reloadingCertificate(certFile, keyFile string, log *slog.Logger) (getCertificate, error) {
	first, err := pemfile.ReadKeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert-file and --tls-private-key-file: %w", err)
	}
	var usable atomic.Pointer[tls.Certificate]
	usable.Store(&first)
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		pair, err := pemfile.ReadKeyPair(certFile, keyFile)
		if err != nil {
			log.Warn("can't reload the serving certificate, so the last usable certificate stays in use", "error", err)
		} else {
			usable.Store(&pair)
		}
		return usable.Load(), nil
	}, nil
}
