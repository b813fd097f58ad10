// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

// help has the help texts of a command.
type help struct{ short, long, example string }

// Help of --to.
const (
	newMember    = "Empty data directory for keelson, or etcd:DIRECTORY for etcd. Default: convert --from in place, for keelson."
	copiedMember = "Data directory of the copy, or etcd:DIRECTORY if the copy is for etcd. Default: compare the two stores in --from."
)

var migrateHelp = help{
	short: "Migrate a member from etcd to keelson, or roll it back",
	long: `The member keeps its ID, its cluster, its revisions and its WAL, so the members of a cluster can
migrate one at a time. Either etcd or keelson can run on a data directory, but never both at the
same time. Never run two copies of one member.

"plan" and "run" can also copy the datastore of k3s, or a running cluster, into a new cluster.
See docs/migrate.md.`,
	example: `  # Migrate this machine's static Pod from etcd to keelson
  keelsonctl migrate run --restart --image IMAGE

  # Roll it back to etcd, with all writes
  keelsonctl migrate undo --restart --image IMAGE`,
}

var planHelp = help{
	short: "Show what a migration would do",
	long: `The command describes the source, and checks that there is enough free space for the migration, and
that a copy fits the limits of its member. It changes nothing. It accepts the same sources as
"migrate run".`,
	example: `  # Plan the migration of a stopped etcd
  keelsonctl migrate plan --from /var/lib/etcd

  # Plan a copy of a running cluster
  keelsonctl migrate plan --from https://10.0.0.1:2379 --to /var/lib/keelson/data`,
}

var runHelp = help{
	short: "Migrate a member from etcd to keelson, or copy a cluster",
	long: `With --restart, the command runs its checks, stops this machine's member, converts its store, and
starts keelson in the same static Pod or systemd unit. Without --restart, it converts the data
directory of a stopped member. If the command is interrupted, run it again.

If the member already runs keelson, --restart upgrades or downgrades it. See docs/upgrade.md.

With one of these sources, the command bootstraps a new cluster in --to, and preserves revisions:
  kine:FILE   the SQLite datastore of a stopped k3s
  URL         a running cluster. The command keeps copying new writes until there has been none for
              --idle, so stop the cluster's clients to finish the copy`,
	example: `  # Migrate this machine's static Pod from etcd to keelson
  keelsonctl migrate run --restart --image IMAGE

  # Migrate this machine's systemd unit
  keelsonctl migrate run --restart

  # Convert the data directory of a stopped etcd
  keelsonctl migrate run --from /var/lib/etcd

  # Copy the datastore of a stopped k3s into a new cluster
  keelsonctl migrate run --from kine:/var/lib/rancher/k3s/server/db/state.db \
    --to /var/lib/keelson/data`,
}

var verifyHelp = help{
	short: "Compare a migrated store with its source",
	long: `The command compares the hashes and key counts of two stores at the newest revision that both have.
Without --to, it compares etcd's store with keelson's store in --from. With --to, it compares --from
with its copy, which must also contain every write of the source. The only exception is that a
source cluster may have deleted keys with a lease after the copy was made.

The exit code is 0 if the stores are equal, 1 if they differ, and 2 after an error.`,
	example: `  # Compare etcd's store with keelson's in one data directory
  keelsonctl migrate verify --from /var/lib/etcd

  # Compare the datastore of k3s with its copy
  keelsonctl migrate verify --from kine:/var/lib/rancher/k3s/server/db/state.db \
    --to /var/lib/keelson/data`,
}

var undoHelp = help{
	short: "Roll a member back to etcd, with all writes since the migration",
	long: `With --restart, the command runs its checks, stops this machine's member, converts its store, and
starts etcd in the same static Pod or systemd unit. Without --restart, it converts the data
directory of a stopped member. If the command is interrupted, run it again.`,
	example: `  # Roll this machine's static Pod back to an etcd image
  keelsonctl migrate undo --restart --image IMAGE

  # Convert the data directory of a stopped member for etcd 3.6
  keelsonctl migrate undo --from /var/lib/etcd --etcd-version 3.6`,
}

var finishHelp = help{
	short: "Remove etcd's old store after a migration",
	long: `A migration leaves etcd's store in the data directory. This command removes that store, and is safe
to use while keelson is running. "migrate undo" still works afterwards.`,
	example: `  # Show how much space would be freed
  keelsonctl migrate finish --from /var/lib/etcd --dry-run

  # Remove etcd's store
  keelsonctl migrate finish --from /var/lib/etcd`,
}
