// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// runHelper returns the keys that the command of a credential_process prints. Arguments may be secrets, and so may all
// that the helper prints, so errors name only the program.
func runHelper(ctx context.Context, command []string) (credentials.Value, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var out output
	cmd.Stdout = &out
	cmd.SysProcAttr = helperAttributes()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // a child that the helper leaves behind may keep the output open
	runtime.LockOSThread()      // the signal of helperAttributes comes when this thread ends
	err := cmd.Run()
	runtime.UnlockOSThread()
	switch {
	case ctx.Err() != nil:
		return credentials.Value{}, fmt.Errorf("credential_process %s was killed: %w", command[0], context.Cause(ctx))
	case out.full:
		return credentials.Value{}, fmt.Errorf("credential_process %s printed more than %d bytes", command[0], maxBytes)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return credentials.Value{}, fmt.Errorf("credential_process %s failed: %w. Run it manually to see its error message",
			command[0], err)
	}
	var keys struct {
		AccessKeyID                               string `json:"AccessKeyId"`
		SecretAccessKey, SessionToken, Expiration string
	}
	err = json.Unmarshal([]byte(plainLines.Replace(Decode(out.text.Bytes()))), &keys)
	if err != nil || keys.AccessKeyID == "" || keys.SecretAccessKey == "" {
		return credentials.Value{}, fmt.Errorf("credential_process %s did not print JSON with AccessKeyId and SecretAccessKey", command[0])
	}
	value := credentials.Value{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken}
	if keys.Expiration != "" {
		if value.Expiration, err = time.Parse(time.RFC3339, keys.Expiration); err != nil {
			return credentials.Value{}, fmt.Errorf("credential_process %s printed an Expiration that is not in the "+
				"form 2006-01-02T15:04:05Z", command[0])
		}
	}
	return value, nil
}

// output takes up to maxBytes.
type output struct {
	text bytes.Buffer
	full bool
}

// Write implements io.Writer.
func (o *output) Write(p []byte) (int, error) {
	if o.full = o.text.Len()+len(p) > maxBytes; o.full {
		return 0, bytes.ErrTooLarge
	}
	return o.text.Write(p)
}

// splitCommand returns the words of a credential_process. Quotes keep spaces in a word. No shell is used, because the
// container image has none.
func splitCommand(line string) ([]string, error) {
	if _, err := exec.LookPath(line); err == nil {
		return []string{line}, nil // a path with spaces, whose quotes were around the whole value
	}
	var words []string
	var word strings.Builder
	quote := rune(0)
	begun := false
	for _, r := range line + " " {
		isQuote := r == '"' || r == '\''
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && isQuote:
			quote = r
			begun = true
		case quote != 0 || !unicode.IsSpace(r):
			word.WriteRune(r)
			begun = true
		case begun:
			words = append(words, word.String())
			begun = false
			word.Reset()
		}
	}
	switch {
	case quote != 0:
		return nil, errors.New("a quote in credential_process is not closed")
	case len(words) == 0 || strings.Contains(words[0], "="):
		return nil, errors.New("credential_process does not begin with a program. " +
			"To set an environment variable, begin the command with env")
	}
	return words, nil
}
