// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"

	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

// command has the flags of recover.
type command struct {
	*cli.Env
	dataDir, walDir, copyDir string
	cert, key, caFile        string
	above                    string
	timeout                  time.Duration
	dryRun, loseWrites       bool
	restart                  bool
	locations                *source.Locations
	flags                    *pflag.FlagSet
	// removed are the members that the cluster had, once they are known.
	removed []host.Peer
}

// NewCommand returns the command recover.
func NewCommand(env *cli.Env) *cobra.Command {
	c := &command{Env: env}
	cmd := &cobra.Command{
		Use:   "recover [LOCATION]",
		Short: "Recover a cluster that has permanently lost quorum, from one member",
		Long: `The command turns a surviving member into a single-node cluster, and needs no backup. It compares
the member's last WAL entry with those of all reachable members, and refuses to continue if they
have a quorum or if one of them has a newer WAL. Otherwise it saves a copy of the member's data, and
removes all other members from the cluster. If the command is interrupted, run it again.
See docs/troubleshooting.md.

With --restart, the command stops and starts this machine's member and control plane. Otherwise,
stop the member first, and start it with its usual flags afterwards.

If the backup location has later writes than the member, the command refuses to continue, because a
restore would lose less data. Pass --lose-stored-writes to discard those writes. An unreachable
backup location only causes a warning.

--lose-stored-writes also lets you keep the data of a member that is waiting at startup, for example
to undo a restore. In that case, pass the restored data directory with --above.

The member keeps all writes in its WAL. Clients may have seen later writes, so the revision is
raised by 1,000,000,000, and controllers list their objects again.

The command contacts the other members at their peer URLs. The certificate flags default to the
variables ETCD_PEER_CERT_FILE, ETCD_PEER_KEY_FILE and ETCD_PEER_TRUSTED_CA_FILE, and then to
ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_CACERT.

Without --data-dir, the directories, the peer certificates and LOCATION come from the settings of
this machine's member. See --settings.`,
		Example: `  # Recover the cluster from this machine's member, and restart the member
  keelsonctl recover --restart

  # Compare a stopped member with the other members and the backups, and change nothing
  keelsonctl recover s3://backups/prod --data-dir /var/lib/keelson/data --dry-run

  # Recover the cluster from that member
  keelsonctl recover s3://backups/prod --data-dir /var/lib/keelson/data`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.restart {
				return c.runOnNode(cmd.Context(), args)
			}
			return explain(c.run(cmd.Context(), args))
		},
	}
	f := cmd.Flags()
	f.StringVar(&c.dataDir, "data-dir", "", "Data directory of the member.")
	f.StringVar(&c.walDir, "wal-dir", "", "Directory of the WAL, if the member runs with --wal-dir.")
	f.StringVar(&c.copyDir, "copy-dir", "", "Directory for the safety copy of the member's data. Default: the data directory.")
	f.StringVar(&c.cert, "peer-cert-file", "", "Peer certificate that the other members accept.")
	f.StringVar(&c.key, "peer-key-file", "", "Private key of the peer certificate.")
	f.StringVar(&c.caFile, "peer-trusted-ca-file", "", "Certificate of the CA that signed the peer certificates.")
	f.DurationVar(&c.timeout, "command-timeout", 5*time.Second, "Timeout for a request to another member.")
	f.BoolVar(&c.dryRun, "dry-run", false, "Show the last WAL entries, and change nothing.")
	f.BoolVar(&c.restart, "restart", false, "Stop this machine's member, and start it again afterwards.")
	f.BoolVar(&c.loseWrites, "lose-stored-writes", false, "Continue even if the backups or a successor cluster have later writes "+
		"than the member.")
	f.StringVar(&c.above, "above", "", "Continue above this revision, or above the revision of this data directory, "+
		"such as a restore that you want to undo.")
	c.flags = f
	c.locations = source.AddS3Flags(env, f)
	needs := env.Needs(cmd)
	needs.Node = func() bool { return c.restart }
	needs.DataDir = true
	needs.OptionalLocation = true
	needs.Backups = c.locations
	needs.FillFlags = fillFlags
	return cmd
}

// fillFlags fills the directories, and the certificates with which the command asks the other members.
func fillFlags(f *fill.Filler) error {
	tls := &f.Member.PeerTLS
	pair := settings.Pair{Cert: tls.CertFile, Key: tls.KeyFile}
	from := "peer-"
	if tls.ClientCertFile != "" {
		from = "peer-client-"
		pair = settings.Pair{Cert: tls.ClientCertFile, Key: tls.ClientKeyFile}
	}
	err := f.Directories()
	if !f.Given("peer-cert-file", "peer-key-file") && !fill.InEnvironment("ETCD_PEER_CERT_FILE", "ETCD_PEER_KEY_FILE") {
		err = errors.Join(err, f.TakeFile("peer-cert-file", from+"cert-file", pair.Cert))
		err = errors.Join(err, f.TakeFile("peer-key-file", from+"key-file", pair.Key))
	}
	if !fill.InEnvironment("ETCD_PEER_TRUSTED_CA_FILE") {
		err = errors.Join(err, f.TakeFile("peer-trusted-ca-file", "peer-trusted-ca-file", tls.TrustedCAFile))
	}
	return err
}

// explain adds what to do to the errors that do not say it.
func explain(err error) error {
	switch {
	case errors.Is(err, disk.ErrHeld):
		return fmt.Errorf("%w. Stop the member and any keelsonctl command that reads its data directory, or add --restart", err)
	case space.IsFull(err):
		return fmt.Errorf("%w. Free up disk space, or put the copy of the member on another disk with --copy-dir", err)
	case errors.Is(err, sqldb.ErrCorrupt):
		return fmt.Errorf("%w. Recover from another member, or restore a snapshot", err)
	}
	return err
}

func (c *command) run(ctx context.Context, args []string) (err error) {
	if c.dataDir == "" {
		return errors.New("--data-dir is missing. Pass the data directory of the surviving member, or pass its settings with --settings")
	}
	if c.timeout <= 0 {
		return errors.New("--command-timeout must be greater than 0")
	}
	peers, err := c.transport()
	if err != nil {
		return err
	}
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	if err != nil {
		return err
	}
	defer users.Close()
	s, err := datadir.New(c.dataDir, c.walDir).OpenSurvivor(ctx, users)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	r := &result{DataDir: c.dataDir, DryRun: c.dryRun, Members: askMembers(ctx, s, peers, c.timeout)}
	if err := errors.Join(ctx.Err(), c.printMembers(r.Members)); err != nil {
		return err
	}
	for _, m := range r.Members {
		c.removed = append(c.removed, host.Peer{Name: m.Name, URLs: m.PeerURLs})
	}
	loss, err := c.compare(ctx, s, args, r)
	if err != nil {
		return err
	}
	alone, err := s.Check()
	if err == nil && !alone {
		err = cmp.Or(checkMembers(r.Members), checkAlarms(s), loss)
	}
	if err != nil {
		return err
	}
	r.Needed = !alone || s.Interrupted
	if !c.dryRun {
		done, err := s.Continue(ctx, cmp.Or(c.copyDir, c.dataDir))
		if err != nil {
			return err
		}
		r.Copy = done.Copy
		r.LastRevision = done.Last
		r.Revision = done.Revision
	}
	return c.printResult(r)
}

// checkAlarms refuses a member whose history the cluster has found to differ.
func checkAlarms(s *datadir.Survivor) error {
	if slices.ContainsFunc(s.State.Alarms, func(a sqldb.Alarm) bool {
		return a.MemberID == s.MemberID && a.Kind == etcdserverpb.AlarmType_CORRUPT.String()
	}) {
		return errors.New("this member has a CORRUPT alarm, which means that its data differs from the rest of the cluster. " +
			"Recover from another member, or restore a snapshot")
	}
	return nil
}

// transport returns the connections to other members.
func (c *command) transport() (http.RoundTripper, error) {
	file := func(flag, ofMember, ofClient string) string {
		return cmp.Or(flag, cmdline.Clean(os.Getenv("ETCD_PEER_"+ofMember)), cmdline.Clean(os.Getenv("ETCDCTL_"+ofClient)))
	}
	files := transport.TLSInfo{
		CertFile: file(c.cert, "CERT_FILE", "CERT"), KeyFile: file(c.key, "KEY_FILE", "KEY"),
		TrustedCAFile: file(c.caFile, "TRUSTED_CA_FILE", "CACERT"),
	}
	t, err := transport.NewTransport(files, c.timeout)
	if err != nil {
		return nil, fmt.Errorf("cannot load the peer certificates that are needed to contact the other members: %w", err)
	}
	t.Proxy = nil // a proxy that accepts the connection would look like a member
	return t, nil
}

// result is the result of recover.
type result struct {
	DataDir string    `json:"data_dir"`
	Members []*member `json:"members"`
	// Needed is false if the member was the only one already.
	Needed bool   `json:"needed"`
	DryRun bool   `json:"dry_run,omitempty"`
	Copy   string `json:"copy,omitempty"`
	// LastRevision is that of the last write in the WAL. The store continues at Revision.
	LastRevision int64 `json:"last_revision,omitempty"`
	Revision     int64 `json:"revision,omitempty"`
	// LastWrite is the time of that write, if it is known.
	LastWrite time.Time `json:"last_write,omitzero"`
	// Stored is the last write in the backups, if the member lacks it.
	Stored *walarchive.Edge `json:"later_in_backups,omitempty"`
}

func (c *command) printMembers(members []*member) error {
	if c.Output != cli.FormatTable {
		return nil
	}
	t := cli.Table{Header: []string{"MEMBER", "PEER URL", "ROLE", "TERM", "LAST ENTRY", "STATE"}}
	for _, m := range members {
		role := "voter"
		if m.Learner {
			role = "learner"
		}
		term := "-"
		index := "-"
		if m.Last != nil {
			term = fmt.Sprint(m.Last.Term)
			index = fmt.Sprint(m.Last.Index)
		}
		t.Rows = append(t.Rows, []string{m.String(), strings.Join(m.PeerURLs, ","), role, term, index, string(m.State)})
	}
	return t.Write(c.Out)
}

func (c *command) printResult(r *result) error {
	if c.Output != cli.FormatTable {
		return c.Print(r, cli.Table{})
	}
	text := ""
	next := nextSteps
	if c.restart {
		next = ""
	}
	switch {
	case !r.Needed && c.restart:
		text = "\nThis member is already a single-node cluster, so nothing was changed.\n"
	case !r.Needed:
		text = "\nThis member is already a single-node cluster, so nothing was changed. Start it with its usual flags.\n"
	case r.DryRun:
		text = "\nNo reachable member prevents the recovery. Without --dry-run, this member would become a single-node cluster.\n" +
			"If an unreachable member still has its data, compare their last entries. Recover the member with the highest term,\n" +
			"or with the highest entry if the terms are equal.\n"
	case r.Copy == "":
		text = "\nThe interrupted recovery is now complete, and this member is a single-node cluster.\n" + next
	default:
		text = fmt.Sprintf("\nThis member is now a single-node cluster. Its last write has revision %d, and it continues at %d.\n"+
			"%s contains the member's data from before the recovery. Delete it once the cluster works.\n",
			r.LastRevision, r.Revision, r.Copy) + next
	}
	_, err := fmt.Fprint(c.Out, text)
	return err
}

const nextSteps = `
Next:
1. Stop all other members, and move their data directories away, also on machines that
   come back later. With their old data, they could cause a split brain.
2. Start this member with its usual flags. If its address has changed, and it has no
   --auto-join, correct its peer URL with "etcdctl member update".
3. Start the other members without data. With --auto-join, they join automatically.
   Otherwise, add them one at a time. See docs/troubleshooting.md#add-the-others-by-hand.
`
