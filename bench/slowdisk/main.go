// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"log"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The limits are those of AWS gp3, for reads and writes together.
const (
	requestsPerSecond = 3000
	bytesPerSecond    = 125_000_000
	requestBytes      = 256 << 10 // a larger request counts several times
	// burst is the idle time that later requests may make up for.
	burst = 10 * time.Millisecond
	// FUSE and the loop device add about 0.1 ms to each latency.
	readLatency  = 400 * time.Microsecond
	writeLatency = 800 * time.Microsecond
	queueDepth   = 128
)

// budget is the time until which one limit is used up.
type budget struct{ until time.Time }

// spend returns how long a request of that cost must wait. The result may be negative.
func (b *budget) spend(now time.Time, cost time.Duration) time.Duration {
	wait := max(b.until.Sub(now), -burst) + cost
	b.until = now.Add(wait)
	return wait
}

type disk struct {
	fs.Inode
	image int // file descriptor
	size  uint64

	mu              sync.Mutex
	limited         bool
	requests, bytes budget
}

// due returns when a request of that size ends. The latencies of concurrent requests overlap.
func (d *disk) due(size int, latency time.Duration) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	if !d.limited {
		return now
	}
	requests := (size + requestBytes - 1) / requestBytes
	forRequests := d.requests.spend(now, time.Duration(requests)*time.Second/requestsPerSecond)
	forBytes := d.bytes.spend(now, time.Duration(size)*time.Second/bytesPerSecond)
	return now.Add(max(forRequests, forBytes, 0) + latency)
}

// sleepUntil does without Go's timers, which may be a millisecond late.
func sleepUntil(t time.Time) {
	for left := time.Until(t); left > 0; left = time.Until(t) {
		span := unix.NsecToTimespec(int64(left))
		_ = unix.Nanosleep(&span, nil) // the loop continues after a signal
	}
}

func (d *disk) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Size = d.size
	return 0
}

func (d *disk) Setattr(ctx context.Context, f fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	d.mu.Lock()
	defer d.mu.Unlock()
	if mode, ok := in.GetMode(); ok {
		d.limited = mode == 0o700
	}
	return d.Getattr(ctx, f, out)
}

func (*disk) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (d *disk) Read(_ context.Context, _ fs.FileHandle, to []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	defer sleepUntil(d.due(len(to), readLatency))
	n, err := unix.Pread(d.image, to, offset)
	return fuse.ReadResultData(to[:max(n, 0)]), fs.ToErrno(err)
}

func (d *disk) Write(_ context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	defer sleepUntil(d.due(len(data), writeLatency))
	n, err := unix.Pwrite(d.image, data, offset)
	return uint32(max(n, 0)), fs.ToErrno(err)
}

// Fsync tells the kernel that no flush is needed. The writes bear the latency of a sync, as on a volume without a write
// cache, because a loop device begins no other request during a flush.
func (*disk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return syscall.ENOSYS }

// Allocate lets fstrim shrink the image.
func (d *disk) Allocate(_ context.Context, _ fs.FileHandle, offset, size uint64, mode uint32) syscall.Errno {
	return fs.ToErrno(unix.Fallocate(d.image, mode, int64(offset), int64(size)))
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: slowdisk IMAGE DIR")
	}
	if err := serve(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func serve(path, dir string) error {
	runtime.GOMAXPROCS(queueDepth / 4) // a sleeping request keeps its share of the scheduler for a while
	image, err := unix.Open(path, unix.O_RDWR, 0)
	if err != nil {
		return err
	}
	var stat unix.Stat_t
	if err := unix.Fstat(image, &stat); err != nil {
		return err
	}
	root := new(fs.Inode)
	options := &fs.Options{AttrTimeout: new(time.Hour), MountOptions: fuse.MountOptions{
		DirectMountStrict: true, DisableXAttrs: true, DisableSplice: true,
		MaxWrite: requestBytes, MaxBackground: queueDepth, ExtraCapabilities: fuse.CAP_ASYNC_DIO,
	}}
	options.OnAdd = func(ctx context.Context) {
		file := &disk{image: image, size: uint64(stat.Size)}
		root.AddChild("disk", root.NewPersistentInode(ctx, file, fs.StableAttr{}), false)
	}
	server, err := fs.Mount(dir, root, options)
	if err == nil {
		server.Wait()
	}
	return err
}
