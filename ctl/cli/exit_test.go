// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"testing"
)

func TestComparisonErrors(t *testing.T) {
	coded := exitError{}
	if err := ComparisonError(context.Canceled); !errors.As(err, &coded) || coded.code != 2 || !errors.Is(err, context.Canceled) {
		t.Errorf("an error became %v", err)
	}
	if err := ComparisonError(ErrDifferent); err != ErrDifferent {
		t.Errorf("a difference became %v", err)
	}
}
