// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/test/testcases"
)

// Roles of a child process, which runs this test binary again.
const (
	roleEnv   = "SQLDB_TEST_ROLE"
	pathEnv   = "SQLDB_TEST_PATH"
	roleWrite = "write" // write rows until killed, and print what is durable
	roleSteps = "steps" // the same, but wait for a line on stdin after each step of a checkpoint and after Persist
	roleHold  = "hold"  // hold a read transaction until stdin is closed
	roleIdle  = "idle"  // hold a connection, but no transaction, until stdin is closed

	roleScript = "script" // run the statements in scriptEnv and print the number that the last one returns
	scriptEnv  = "SQLDB_TEST_SCRIPT"
)

// roles are the functions of a child process by role. The argument is the path of the database.
var roles = map[string]func(path string) error{
	roleWrite: writeForever,
	roleSteps: writeInSteps,
	roleHold:  func(path string) error { return holdUntilClosed(path, roleHold) },
	roleIdle:  func(path string) error { return holdUntilClosed(path, roleIdle) },

	roleScript: func(path string) error { return runScript(path, os.Getenv(scriptEnv)) },
}

func TestMain(m *testing.M) {
	run, ok := roles[os.Getenv(roleEnv)]
	if !ok {
		os.Exit(m.Run())
	}
	if err := run(os.Getenv(pathEnv)); err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
}

// crashOptions returns options with so frequent checkpoints that many kills occur during one.
func crashOptions(path string) Options {
	return Options{Path: path, Clock: clockwork.NewRealClock(), CommitInterval: time.Millisecond, CheckpointBytes: 200_000, txRows: 300}
}

func writeForever(path string) error {
	ctx := context.Background()
	db, err := Open(ctx, crashOptions(path))
	if err != nil {
		return err
	}
	state, err := db.LoadState(ctx)
	if err != nil {
		return err
	}
	fmt.Println("open", state.AppliedIndex)
	rng := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	for next := state.NextSeq; ; {
		n := 1 + rng.IntN(50)
		if err := db.Write(batchOf(next, n)); err != nil {
			return err
		}
		next += int64(n)
		if rng.IntN(40) == 0 {
			durable, err := db.Persist(ctx)
			if err != nil {
				return err
			}
			fmt.Println("durable", durable)
		}
	}
}

func runScript(path, script string) error {
	c, err := openConn(path, modeUse)
	if err != nil {
		return err
	}
	defer c.Close()
	var n int64
	for statement := range strings.SplitSeq(script, "; ") {
		if n, err = c.Int(statement); err != nil {
			return err
		}
	}
	fmt.Println(n)
	return nil
}

func holdUntilClosed(path, role string) error {
	c, err := openConn(path, modeUse, "busy_timeout=5000")
	if err != nil {
		return err
	}
	if role == roleHold {
		if err := c.Exec("BEGIN"); err != nil {
			return err
		}
	}
	n, err := c.Int("SELECT coalesce(max(seq), 0) FROM history")
	if err != nil {
		return err
	}
	fmt.Println("holding", n)
	_, err = bufio.NewReader(os.Stdin).ReadString('\n')
	if err.Error() != "EOF" {
		return err
	}
	c.Close()
	return nil
}

// child is a child process. lines has its output.
type child struct {
	cmd   *exec.Cmd
	lines chan string
	stdin io.WriteCloser
}

func start(t *testing.T, role, path string) *child {
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), roleEnv+"="+role, pathEnv+"="+path)
	out, err := cmd.StdoutPipe()
	must(t, err)
	stdin, err := cmd.StdinPipe()
	must(t, err)
	cmd.Stderr = os.Stderr
	must(t, cmd.Start())
	c := &child{cmd: cmd, lines: make(chan string, 1000), stdin: stdin}
	go func() {
		defer close(c.lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			c.lines <- s.Text()
		}
	}()
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	return c
}

// until waits for a line that begins with word, and returns its number.
func (c *child) until(t *testing.T, word string) (n uint64) {
	t.Helper()
	for line := range c.lines {
		if _, err := fmt.Sscanf(line, word+" %d", &n); err == nil {
			return n
		}
		if strings.HasPrefix(line, "error") {
			t.Fatal(line)
		}
	}
	t.Fatalf("the child ended before it said %q", word)
	return 0
}

// TestKill repeatedly kills a writer at a random moment, with and without a reader in another process, and checks
// invariant 3 each time.
func TestKill(t *testing.T) {
	t.Parallel()
	path := testOptions(t).Path
	rng := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	durable := uint64(0)
	for round := range testcases.Count(12) {
		writer := start(t, roleWrite, path)
		if applied := writer.until(t, "open"); applied < durable {
			t.Fatalf("round %d: the writer found %d, durable was %d", round, applied, durable)
		}
		durable = max(durable, writer.until(t, "durable"))
		var reader *child
		if role := []string{"", roleIdle, roleHold}[round%3]; role != "" {
			reader = start(t, role, path)
			reader.until(t, "holding")
		}
		timer := time.NewTimer(time.Duration(rng.IntN(200)) * time.Millisecond)
		for killed := false; !killed; {
			select {
			case line := <-writer.lines:
				_, err := fmt.Sscanf(line, "durable %d", &durable)
				must(t, err)
			case <-timer.C:
				must(t, writer.cmd.Process.Kill())
				killed = true
			}
		}
		for line := range writer.lines { // the output before the kill
			var n uint64
			if _, err := fmt.Sscanf(line, "durable %d", &n); err == nil {
				durable = n
			}
		}
		_ = writer.cmd.Wait() // the error is the kill
		db, err := Open(t.Context(), crashOptions(path))
		must(t, err)
		if got := verify(t, db, none); got < durable {
			t.Fatalf("round %d: found %d, durable was %d", round, got, durable)
		}
		must(t, db.Close(t.Context()))
		if reader != nil {
			must(t, reader.stdin.Close())
			must(t, reader.cmd.Wait())
		}
	}
}
