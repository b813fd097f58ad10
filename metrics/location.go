// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

// BackupLocation has the metrics that say whether a restore would find this member's backups. They have no series
// while nothing is known.
type BackupLocation struct{ temporary, shared *prometheus.GaugeVec }

// NewBackupLocation registers the metrics of the backup location with reg.
func NewBackupLocation(reg prometheus.Registerer) *BackupLocation {
	f := newFactory(reg)
	return &BackupLocation{
		temporary: f.gauges("keelson_snapshot_location_temporary",
			"1 if the backup directory vanishes with the container, the Pod, the service or a reboot.", "cause", "with_data"),
		shared: f.gauges("keelson_snapshot_location_shared", "1 if this follower sees the leader's newest backup, and 0 if it does not."),
	}
}

// SetTemporary exports why the directory vanishes, or for an empty cause that it does not. withData says that the data
// directory is on the same mount.
func (l *BackupLocation) SetTemporary(cause string, withData bool) {
	l.temporary.Reset()
	if cause != "" {
		l.temporary.WithLabelValues(cause, strconv.FormatBool(withData)).Set(1)
	}
}

// SetShared exports the result of a comparison with the leader.
func (l *BackupLocation) SetShared(shared bool) {
	value := 0.0
	if shared {
		value = 1
	}
	l.shared.WithLabelValues().Set(value)
}

// ResetShared removes that result.
func (l *BackupLocation) ResetShared() { l.shared.Reset() }
