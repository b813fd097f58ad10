// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	tracesdk "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.40.0"
	"go.uber.org/zap"

	"keelson.io/keelson/server/options"
)

// newTracer returns a provider that sends spans to the collector, or nil if tracing is off. If the collector can't be
// reached, the provider logs warnings and requests are served as usual.
func newTracer(ctx context.Context, t *options.Tracing, logger *zap.Logger) (*tracesdk.TracerProvider, error) {
	if !t.Enabled {
		return nil, nil
	}
	exporter, err := otlptracegrpc.New(ctx, otlptracegrpc.WithInsecure(), otlptracegrpc.WithEndpoint(t.Address))
	if err != nil {
		return nil, fmt.Errorf("--distributed-tracing-address=%s: %w", t.Address, err)
	}
	// Only these attributes are set, and none from the environment, as in etcd.
	attributes := resource.WithAttributes(semconv.ServiceNameKey.String(t.Service))
	if t.Instance != "" {
		attributes = resource.WithAttributes(semconv.ServiceNameKey.String(t.Service), semconv.ServiceInstanceIDKey.String(t.Instance))
	}
	about, err := resource.New(ctx, attributes)
	if err != nil {
		return nil, errors.Join(err, exporter.Shutdown(ctx))
	}
	sampler := tracesdk.NeverSample()
	if t.SamplingRateOfMillion > 0 {
		sampler = tracesdk.TraceIDRatioBased(float64(t.SamplingRateOfMillion) / options.Million)
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		logger.Warn("cannot send spans to the tracing collector",
			zap.Error(err))
	}))
	logger.Info("distributed tracing setup enabled", zap.String("address", t.Address), zap.String("service-name", t.Service),
		zap.String("service-instance-id", t.Instance), zap.Int("sampling-rate", t.SamplingRateOfMillion))
	return tracesdk.NewTracerProvider(
		tracesdk.WithBatcher(exporter), tracesdk.WithResource(about), tracesdk.WithSampler(tracesdk.ParentBased(sampler)),
	), nil
}

// flushTimeout bounds the sending of the last spans, because the collector may be down.
const flushTimeout = 5 * time.Second

// flushSpans sends the remaining spans. If that fails, they are lost, and a warning is logged.
func (n *node) flushSpans(ctx context.Context) {
	if n.spans == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	if err := n.spans.Shutdown(ctx); err != nil {
		n.logger.Warn("cannot send spans to the tracing collector", zap.Error(err))
	}
}
