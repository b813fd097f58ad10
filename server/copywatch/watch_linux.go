// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package copywatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// pause is the time that a copy has between two files, and maxCopy the time that it has for all of them.
const (
	pause   = 5 * time.Second
	maxCopy = 10 * time.Minute
)

// recount is the time between two counts of this process's files during a copy. It may have thousands of connections.
const recount = time.Second

// ownFiles has a link for each open file of this process.
const ownFiles = "/proc/self/fd/"

// Watch watches the files of a member that runs.
type Watch struct {
	now     func() time.Time
	events  *os.File
	raw     syscall.RawConn  // of events
	dirs    map[int32]string // by the kernel's numbers for them; all paths are without links
	log     string           // one of dirs
	store   string           // the database; the names of the store's other files begin with it
	history string           // Options.HistoryDir
	done    chan struct{}

	mu          sync.Mutex
	buf         []byte
	open, own   map[string]int // how often each file is open: in all processes, and in this one at the last count
	ownReads    map[string]int // how many reads of each segment this process has announced, and the kernel not reported
	forgot      bool           // open may lack files of this process
	first, last time.Time      // signs of the copy
}

// New starts a watch. The folders must exist.
func New(o Options) (*Watch, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("copywatch: %w", err)
	}
	w := &Watch{
		now: o.Now, events: os.NewFile(uintptr(fd), "inotify"), dirs: map[int32]string{}, done: make(chan struct{}),
		buf: make([]byte, 64<<10), open: map[string]int{}, ownReads: map[string]int{},
	}
	snap, snapErr := w.add(fd, filepath.Dir(o.Store))
	log, logErr := w.add(fd, o.LogDir)
	w.log, w.store = log, filepath.Join(snap, filepath.Base(o.Store))
	w.history = filepath.Join(snap, filepath.Base(o.HistoryDir))
	w.addHistory(fd)
	w.raw, err = w.events.SyscallConn()
	if err := errors.Join(snapErr, logErr, err, w.count(uintptr(fd))); err != nil {
		return nil, errors.Join(fmt.Errorf("copywatch: %w", err), w.events.Close())
	}
	go w.run()
	return w, nil
}

// add watches a folder, and returns the path that it has in ownFiles.
func (w *Watch) add(fd int, dir string) (string, error) {
	f, err := os.Open(dir)
	if err != nil {
		return "", err
	}
	dir, err = os.Readlink(fmt.Sprint(ownFiles, f.Fd()))
	if err := errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	number, err := unix.InotifyAddWatch(fd, dir, unix.IN_OPEN|unix.IN_CLOSE|unix.IN_MOVE|unix.IN_DELETE|unix.IN_CREATE)
	w.dirs[int32(number)] = dir
	return dir, err
}

// addHistory watches the directory of the history, if there is one now. Holds mu, unless the watch is not in use yet.
func (w *Watch) addHistory(fd int) {
	if number, err := unix.InotifyAddWatch(fd, w.history, unix.IN_OPEN|unix.IN_CLOSE|unix.IN_ONLYDIR); err == nil {
		maps.DeleteFunc(w.dirs, func(_ int32, dir string) bool { return dir == w.history })
		w.dirs[int32(number)] = w.history
	}
}

// Active says whether another process may be copying the files.
func (w *Watch) Active() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.raw.Control(func(fd uintptr) { // fails after Close
		w.read(fd)
		if !within(w.last, w.now(), recount) && w.openElsewhere(fd) {
			w.sign()
		}
		w.remember(fd)
	})
	now := w.now()
	return within(w.last, now, pause) && within(w.first, now, maxCopy)
}

// Age returns how long ago the last copy began. It means something only while Active is true.
func (w *Watch) Age() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now().Sub(w.first)
}

// ClosingSegment announces that this process is about to close a segment that it has opened for reading.
func (w *Watch) ClosingSegment(path string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ownReads[filepath.Join(w.log, filepath.Base(path))]++
}

// within says whether now is less than d after t. It is not if the clock was set back to before t.
func within(t, now time.Time, d time.Duration) bool { return !now.Before(t) && now.Sub(t) < d }

// sign notes a sign of a copy. Holds mu.
func (w *Watch) sign() {
	now := w.now()
	if !within(w.last, now, pause) {
		w.first = now
	} else if !within(w.first, now, maxCopy+pause) {
		w.first, w.forgot = now, true
		clear(w.open) // a file that stays open begins no further copy
	}
	w.last = now
}

// openElsewhere says whether another process has one of the files open. Holds mu.
func (w *Watch) openElsewhere(fd uintptr) bool {
	if maps.Equal(w.open, w.own) || w.count(fd) != nil {
		return false
	}
	w.remember(fd) // this process may have opened a file during the count
	for path, n := range w.open {
		if n > w.own[path] {
			return true
		}
	}
	return false
}

// remember adds this process's files to those that are open, if they were forgotten. Holds mu.
func (w *Watch) remember(fd uintptr) {
	if w.forgot {
		_ = w.count(fd) // after an error, the next call tries again
	}
}

// count counts the files that this process has open. Unless an event has come meanwhile, at least these are open in all
// processes. Holds mu.
func (w *Watch) count(fd uintptr) error {
	links, err := os.ReadDir(ownFiles)
	if err != nil {
		return err
	}
	dirs := slices.Collect(maps.Values(w.dirs))
	w.own = map[string]int{}
	for _, link := range links {
		path, _ := os.Readlink(ownFiles + link.Name()) // it may be closed by now
		path = strings.TrimSuffix(path, " (deleted)")
		if slices.Contains(dirs, filepath.Dir(path)) && path != w.history { // no event would take a folder away again
			w.own[path]++
		}
	}
	if w.forgot = w.read(fd); !w.forgot {
		for path, n := range w.own {
			w.open[path] = max(w.open[path], n)
		}
	}
	return nil
}

// Close ends the watch.
func (w *Watch) Close() error {
	err := w.events.Close()
	<-w.done
	return err
}

// run reads events until Close.
func (w *Watch) run() {
	defer close(w.done)
	some := func(fd uintptr) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.read(fd) {
			return true
		}
		w.remember(fd)
		return false
	}
	for {
		if w.raw.Read(some) != nil {
			return // closed
		}
	}
}

// read handles events that wait, and says whether there were any. Holds mu.
func (w *Watch) read(fd uintptr) bool {
	n, err := unix.Read(int(fd), w.buf)
	if err != nil {
		return false
	}
	for rest := w.buf[:n]; len(rest) >= unix.SizeofInotifyEvent; {
		dir := w.dirs[int32(binary.NativeEndian.Uint32(rest))]
		mask := binary.NativeEndian.Uint32(rest[4:])
		end := unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(rest[12:]))
		name := string(bytes.TrimRight(rest[unix.SizeofInotifyEvent:end], "\x00"))
		rest = rest[end:]
		switch path := filepath.Join(dir, name); {
		case mask&unix.IN_CREATE != 0:
			if path == w.history {
				w.addHistory(int(fd))
			}
		case mask&unix.IN_ISDIR == 0 && name != "" && dir != "": // this process lists and syncs its folders
			w.handle(mask, path)
		}
	}
	return true
}

// handle handles an event of a file. Holds mu.
func (w *Watch) handle(mask uint32, path string) {
	switch {
	case mask&unix.IN_OPEN != 0:
		w.open[path]++
	case mask&unix.IN_CLOSE_NOWRITE != 0:
		announced := w.ownReads[path] > 0
		countDown(w.open, path)
		countDown(w.ownReads, path)
		if !announced && w.showsCopy(path) {
			w.sign()
		}
	case filepath.Dir(path) == w.history:
		delete(w.open, path) // a command reads thousands of blocks, and each would cost a count of this process's files
	default:
		// The name has another file now, or this process has closed it: maybe several times, with one event for all.
		delete(w.open, path)
		w.forgot = true
	}
	if mask&unix.IN_MOVED_FROM != 0 && filepath.Dir(path) == w.log && strings.HasSuffix(path, ".tmp") {
		// A prepared segment has got its name. Whoever has seen the old name in the folder finds an empty file. The log
		// uses it for a later segment, or removes it at the next start.
		f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err == nil {
			_ = f.Close() // nothing was written
		}
	}
}

// showsCopy says whether a read of a file is a sign of a copy. Every copy needs the files of the store and of the log.
// This process reads others without announcing it, such as its records, and snapshots that it has made or received.
func (w *Watch) showsCopy(path string) bool {
	if strings.HasSuffix(path, "-wal") { // each checkpoint reads that file
		return false
	}
	return strings.HasPrefix(path, w.store) || filepath.Dir(path) == w.log || strings.HasSuffix(path, ".snap")
}

func countDown(counts map[string]int, path string) {
	if counts[path]--; counts[path] <= 0 {
		delete(counts, path)
	}
}
