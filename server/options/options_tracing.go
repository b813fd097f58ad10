// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"fmt"
	"strings"
)

// Tracing has the settings of --distributed-tracing-*.
type Tracing struct {
	Enabled               bool
	Address               string
	Service, Instance     string
	SamplingRateOfMillion int
}

const Million = 1_000_000

func (t *Tracing) options() []option {
	return []option{
		{name: "enable-distributed-tracing", value: value(&t.Enabled, false), help: "Send spans to an OpenTelemetry collector."},
		{name: "distributed-tracing-address", value: value(&t.Address, "localhost:4317"), address: true, help: "Address of the collector, for OTLP over gRPC."},
		{name: "distributed-tracing-service-name", value: value(&t.Service, "etcd"), help: "Service name in spans. Use the same name on all members."},
		{name: "distributed-tracing-instance-id", value: value(&t.Instance, ""), help: "Name of this member in spans."},
		{name: "distributed-tracing-sampling-rate", value: value(&t.SamplingRateOfMillion, 0), help: "Number of spans to sample per million, for requests whose client has made no sampling decision."},
	}
}

func (t *Tracing) check() error {
	if !t.Enabled {
		return nil
	}
	wrong := func(rule string) error {
		return fmt.Errorf("distributed tracing configurition is not valid: (%s)", rule)
	}
	switch {
	case strings.HasPrefix(t.Address, "http://") || strings.HasPrefix(t.Address, "https://"):
		return fmt.Errorf("--distributed-tracing-address=%s must be host:port, without a scheme", t.Address)
	case t.SamplingRateOfMillion < 0:
		return wrong("tracing sampling rate must be positive")
	case t.SamplingRateOfMillion > Million:
		return wrong(fmt.Sprintf("tracing sampling rate must be less than %d", Million))
	}
	return nil
}
