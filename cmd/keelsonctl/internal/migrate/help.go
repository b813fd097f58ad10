// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

// help has the help texts of a command.
type help struct{ short, long, example string }

// Help of --to.
const (
	newMember    = "Empty data directory for keelson, or etcd:DIRECTORY for etcd. Default: the same directory, for keelson."
	copiedMember = "Data directory of the copy, or etcd:DIRECTORY if it is etcd's. Default: compare the two stores in --from."
)

var migrateHelp = help{
	short: "Migrate a member from etcd to keelson, or roll it back",
	long: `The member keeps its ID, its cluster, its revisions and its WAL, so the members of a cluster can
migrate one after the other. Either server can run on a data directory at any time, but never both,
and never two copies of one member.

"plan" and "run" can also copy the datastore of k3s, or a running cluster, into a new cluster.
See docs/migrate.md.`,
	example: `  # Migrate this machine's static Pod from etcd to keelson
  keelsonctl migrate run --restart --image IMAGE

  # Roll it back to etcd, with all writes
  keelsonctl migrate undo --restart --image IMAGE`,
}

var planHelp = help{
	short: "Show what a migration would do",
	long: `The command describes the source, and checks that there is enough free space for the migration. It
changes nothing. It takes the same sources as "migrate run".`,
	example: `  # Plan the migration of a stopped etcd
  keelsonctl migrate plan --from /var/lib/etcd

  # Plan a copy of a running cluster
  keelsonctl migrate plan --from https://10.0.0.1:2379 --to /var/lib/keelson/data`,
}

var runHelp = help{
	short: "Migrate a member from etcd to keelson, or copy a cluster",
	long: `With --restart, the command checks what it can, stops the member of this machine, converts its
store, and starts keelson in the same static Pod or systemd unit. Without --restart, it converts
the data directory of a stopped member. If the command is interrupted, repeat it.

With one of these sources, it bootstraps a new cluster in --to, which continues their revisions:
  kine:FILE   the SQLite datastore of a stopped k3s
  URL         a cluster that serves writes. It is followed until it has had no write for --idle,
              so stop its clients to finish the copy`,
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
	long: `The hashes and the numbers of keys are compared at the newest revision that both stores have.
Without --to, these are the stores of etcd and of keelson in --from. With --to, the copy must also
have every write of its source, except that a source cluster may since have deleted leased keys.

The exit code is 0 if the stores are equal, 1 if they differ, and 2 after an error.`,
	example: `  # Compare etcd's store with keelson's in one data directory
  keelsonctl migrate verify --from /var/lib/etcd

  # Compare the datastore of k3s with its copy
  keelsonctl migrate verify --from kine:/var/lib/rancher/k3s/server/db/state.db \
    --to /var/lib/keelson/data`,
}

var undoHelp = help{
	short: "Roll a member back to etcd, with all writes since the migration",
	long: `With --restart, the command checks what it can, stops the member of this machine, converts its
store, and starts etcd in the same static Pod or systemd unit. Without --restart, it converts the
data directory of a stopped member. If the command is interrupted, repeat it.`,
	example: `  # Roll this machine's static Pod back to an image of etcd
  keelsonctl migrate undo --restart --image IMAGE

  # Convert the data directory of a stopped member for etcd
  keelsonctl migrate undo --from /var/lib/etcd`,
}

var finishHelp = help{
	short: "Remove etcd's old store after a migration",
	long: `A migration leaves etcd's store in the data directory. The command removes it, and keelson may run
meanwhile. "migrate undo" still works afterwards.`,
	example: `  # Show how much space would be freed
  keelsonctl migrate finish --from /var/lib/etcd --dry-run

  # Remove etcd's store
  keelsonctl migrate finish --from /var/lib/etcd`,
}
