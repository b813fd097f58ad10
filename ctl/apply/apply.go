// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/undo"
)

// inFlight bounds the requests to kube-apiserver. A wider window gains little, and takes seats from the controllers.
const inFlight = 16

// conflicts is the pace of a write that a controller's write has overtaken.
var conflicts = wait.Backoff{Steps: 8, Duration: 10 * time.Millisecond, Factor: 2, Jitter: 0.5}

// AdviseOnRights is the advice if RBAC refuses a request. The mistake may have deleted the binding of the
// administrators.
func AdviseOnRights(scope *undo.Scope) string {
	if scope.IsConfined {
		return "Ask an administrator"
	}
	return "Pass a --kubeconfig with more permissions, such as /etc/kubernetes/super-admin.conf on kubeadm's first control " +
		"plane node, which bypasses RBAC"
}

// Applier runs the writes of a command.
type Applier struct {
	*kube.Client
	env   *cli.Env
	scope *undo.Scope
	// objects are those of the plan.
	objects *undo.Objects
	wait    time.Duration
	// readsOwnStore says that the source has the present of this cluster.
	readsOwnStore bool
	// newer says that the server's objects may have fields that the decoded versions lack.
	newer bool
	// name is that of the undo of some incidents, and otherwise empty.
	name string
	// changedCRDs has the custom resources whose CRDs the command has changed.
	changedCRDs map[string]bool

	mu       sync.Mutex
	progress *cli.Progress
	advanced time.Time // when a task last succeeded
	// altered has the fields that kube-apiserver has stored differently.
	altered map[*undo.Step]alteration
}

// Options say how an Applier writes.
type Options struct {
	Scope   *undo.Scope
	Objects *undo.Objects
	// Wait is the flag --wait.
	Wait time.Duration
	// ReadsOwnStore says that the source has the present of this cluster.
	ReadsOwnStore bool
	// Newer says that the server's objects may have fields that the decoded versions lack.
	Newer bool
}

// New returns an Applier that shows its progress in env.
func New(client *kube.Client, env *cli.Env, o Options) *Applier {
	return &Applier{
		Client: client, env: env, scope: o.Scope, objects: o.Objects, wait: o.Wait, newer: o.Newer,
		readsOwnStore: o.ReadsOwnStore, changedCRDs: map[string]bool{},
	}
}

// SetName gives the writes the name of an undo, so that they are one incident. See undo.UndoName.
func (a *Applier) SetName(name string) { a.name = name }

func (a *Applier) undeleter() string { return undo.ManagerOfUndo(undo.Undeleter, a.name) }

// reverter returns the field manager of the fields that are put back, unless another one had applied them.
func (a *Applier) reverter() string { return undo.ManagerOfUndo("keelsonctl-revert", a.name) }

// forDryRun returns an Applier whose writes kube-apiserver only checks.
func (a *Applier) forDryRun() *Applier {
	return &Applier{
		Client: a.ForDryRun(), env: a.env, scope: a.scope, objects: a.objects, wait: a.wait, newer: a.newer, name: a.name,
		changedCRDs: a.changedCRDs,
	}
}

// task is the work on one object.
type task struct {
	*undo.Step
	do func(context.Context) error
}

func tasksOf(steps []*undo.Step, do func(context.Context, *undo.Step) error) (all []task) {
	for _, s := range steps {
		all = append(all, task{s, func(ctx context.Context) error { return do(ctx, s) }})
	}
	return all
}

// temporary is a transient error, although its kind does not say so.
type temporary struct{ error }

func (t temporary) Unwrap() error { return t.error }

// errAgain says that an object has changed between two requests.
var errAgain = temporary{errors.New("another client keeps changing the object")}

// resourceOf returns the resource of an object. kube-apiserver loads a changed CRD with a delay, and would drop the
// fields that only this one has. So writes to its objects are strict, and awaitSchema has them repeated.
func (a *Applier) resourceOf(ctx context.Context, s *undo.Step, o *unstructured.Unstructured) (kube.Resource, error) {
	r, err := a.Resource(ctx, o.GroupVersionKind())
	r.Strict = s.Strict || a.changedCRDs[s.Resource()]
	return r, err
}

func (a *Applier) awaitSchema(s *undo.Step, err error) error {
	if a.changedCRDs[s.Resource()] && kube.IsUnknownField(err) {
		return temporary{fmt.Errorf("kube-apiserver still uses the CRD's schema from before the revert: %w", err)}
	}
	return err
}

// begin begins the report of progress.
func (a *Applier) begin(title string, objects int) {
	a.progress = a.env.NewCount(title, int64(objects))
	a.advanced = time.Now()
	a.altered = map[*undo.Step]alteration{}
}

// end ends it.
func (a *Applier) end() { a.progress.Finish() }

// try runs tasks at the same time. It repeats those whose errors are transient, until none has succeeded for the time
// of --wait, and returns them.
func (a *Applier) try(ctx context.Context, tasks []task) []task {
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, 2*time.Second) {
		tasks = a.round(ctx, tasks, false)
		if len(tasks) == 0 || time.Since(a.advanced) > a.wait || pause(ctx, delay) != nil {
			return tasks
		}
	}
}

// finish is try for the last time.
func (a *Applier) finish(ctx context.Context, tasks []task) {
	a.round(ctx, a.try(ctx, tasks), true)
}

func (a *Applier) round(ctx context.Context, tasks []task, last bool) (again []task) {
	var group errgroup.Group
	group.SetLimit(inFlight)
	for _, t := range tasks {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			fresh := t.IsOpen()
			err := t.do(ctx)
			a.mu.Lock()
			defer a.mu.Unlock()
			switch {
			case err == nil:
				a.advanced = time.Now()
			case ctx.Err() != nil:
			case !last && isTransient(err):
				again = append(again, t)
			default:
				t.Fail(a.explain(err))
			}
			if fresh && !t.IsOpen() {
				a.progress.Add(1)
			}
			return nil
		})
	}
	_ = group.Wait() // the errors are in the outcomes
	return again
}

// isTransient says whether an error may end by itself.
func isTransient(err error) bool {
	_, isTemporary := errors.AsType[temporary](err)
	return isTemporary || kube.IsTransient(err) || apierrors.IsConflict(err)
}

// explain returns an error as the reason in a report.
func (a *Applier) explain(err error) string {
	if apierrors.IsInvalid(err) {
		return "kube-apiserver rejects it: " + err.Error()
	}
	if isRefusedByRBAC(err) {
		return oneLine(err) + ". " + AdviseOnRights(a.scope)
	}
	if strings.Contains(err.Error(), "failed calling webhook") {
		return err.Error() + ". Fix or revert the server of this webhook first"
	}
	return err.Error()
}

// oneLine returns a refusal by RBAC, which has a line for each missing rule, as it fits into a table.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", " ") }

func pause(ctx context.Context, d time.Duration) error {
	return timer.Sleep(ctx, clockwork.NewRealClock(), d)
}
