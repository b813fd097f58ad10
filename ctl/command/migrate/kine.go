// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/ctl/newcluster"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/kine"
	"keelson.io/keelson/sqlstore/sqldb"
)

// kinePrefix marks the SQLite file of kine, the datastore of a k3s server without etcd.
const kinePrefix = "kine:"

// kineFile is a source: kine's SQLite file. The member at the target founds a new cluster, and revisions stay.
type kineFile struct {
	path    string
	cluster newcluster.Cluster
}

func (k *kineFile) describe(ctx context.Context) (summary, error) {
	info, err := kine.Inspect(ctx, k.path)
	if err != nil {
		return summary{}, err
	}
	var meter Meter
	if err := kine.Sizes(ctx, k.path, meter.Write); err != nil {
		return summary{}, err
	}
	return summary{
		Founds: true, Directory: k.path, Server: "kine", Revision: info.Revision, Leases: info.Leases, Alarms: []string{},
		StoreBytes: info.Bytes, Limits: meter.Limits(info.Bytes), Least: meter.Least(),
	}, nil
}

func (k *kineFile) migrate(ctx context.Context, to target) error {
	if to.kind != datadir.Keelson {
		return errors.New("a kine datastore cannot be migrated directly to etcd. Migrate it to a keelson data directory first, " +
			"and then migrate that directory to etcd")
	}
	founding, err := k.cluster.Founding(ctx)
	if err != nil {
		return err
	}
	return to.Found(ctx, founding, func(path string) error {
		return kine.Import(ctx, k.path, sqldb.Options{Path: path, Clock: clockwork.NewRealClock()})
	}, zap.NewNop())
}
