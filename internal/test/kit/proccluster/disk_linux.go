package proccluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A SkipTB is a TB that can also skip the test.
type SkipTB interface {
	TB
	Skipf(format string, args ...any)
}

// SmallDisk mounts a tmpfs of a size such as "24m" until the test ends, and returns the mount point. It skips the test unless the
// user is root. Create a disk before the processes that use it, so that they are killed before it is unmounted.
func SmallDisk(t SkipTB, size string) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skipf("mounting requires root")
	}
	dir := t.TempDir()
	Run(t, "mount", "-t", "tmpfs", "-o", "mode=0700,size="+size, "lictor-test", dir)
	// The mount namespaces of another suite can inherit a FaultyDisk, which keeps its image on this disk open.
	t.Cleanup(func() { Run(t, "umount", "--lazy", dir) })
	return dir
}

// A FaultyDisk is an ext4 file system in Dir, on a loop device whose sparse image is on a SmallDisk in BackingDir. When BackingDir
// is full, write still succeeds but fsync fails and the dirty pages are lost, as on a failing disk.
type FaultyDisk struct {
	Dir, BackingDir string

	device string
}

// NewFaultyDisk mounts a FaultyDisk until the test ends. It needs root, e2fsprogs and loop devices.
func NewFaultyDisk(t SkipTB) FaultyDisk {
	t.Helper()
	d := FaultyDisk{BackingDir: SmallDisk(t, "24m"), Dir: t.TempDir()}
	image := filepath.Join(d.BackingDir, "image")
	Run(t, "truncate", "-s", "200m", image)
	Run(t, "mkfs.ext4", "-q", "-F", "-b", "4096", "-N", "512", "-J", "size=4", image)
	allocateMetadata(t, image)
	d.device = Run(t, "losetup", "--find", "--show", image)
	t.Cleanup(func() { Run(t, "losetup", "--detach", d.device) })
	// The loop driver treats a short write to the tmpfs as a success. Single-page writes are never short.
	limit := filepath.Join("/sys/block", filepath.Base(d.device), "queue/max_sectors_kb")
	if err := os.WriteFile(limit, []byte("4"), 0o600); err != nil {
		t.Skipf("%v", err)
	}
	d.mount(t)
	t.Cleanup(func() { Run(t, "umount", d.Dir) })
	return d
}

// Remount drops the cached pages that were never written, so that Dir shows what is really on disk. No process may use Dir.
func (d FaultyDisk) Remount(t TB) {
	t.Helper()
	Run(t, "umount", d.Dir)
	d.mount(t)
}

func (d FaultyDisk) mount(t TB) {
	t.Helper()
	Run(t, "mount", "-o", "errors=continue", d.device, d.Dir)
}

// allocateMetadata allocates the image's metadata blocks, including the journal, so that only file data can be lost. A file system
// that loses metadata may give one block to two files, which no application can survive.
func allocateMetadata(t TB, image string) {
	t.Helper()
	f, err := os.OpenFile(image, os.O_RDWR, 0o600)
	Must(t, err)
	defer f.Close()
	free := map[int]bool{} // by block number
	for line := range strings.Lines(Run(t, "dumpe2fs", image)) {
		ranges, ok := strings.CutPrefix(strings.TrimSpace(line), "Free blocks: ")
		for r := range strings.SplitSeq(ranges, ", ") {
			var first, last int
			if n, _ := fmt.Sscanf(r, "%d-%d", &first, &last); !ok || n == 0 {
				continue
			}
			for b := first; b <= max(first, last); b++ {
				free[b] = true
			}
		}
	}
	if len(free) == 0 {
		t.Fatalf("dumpe2fs lists no free blocks")
	}
	block := make([]byte, 4096)
	for b := 0; ; b++ {
		_, err := f.ReadAt(block, int64(b)*int64(len(block)))
		if errors.Is(err, io.EOF) {
			return
		}
		if err == nil && !free[b] {
			_, err = f.WriteAt(block, int64(b)*int64(len(block)))
		}
		Must(t, err)
	}
}

// FillDisk keeps consuming all free space of a SmallDisk until free is called or the test ends, which frees the space again.
func FillDisk(t TB, dir string) (free func()) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, "filler"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	Must(t, err)
	var stop atomic.Bool
	failure := make(chan error, 1)
	go func() { failure <- fill(f, &stop) }() // free stops it
	free = sync.OnceFunc(func() {
		stop.Store(true)
		if err := errors.Join(<-failure, f.Close(), os.Remove(f.Name())); err != nil {
			t.Errorf("fill %s: %v", dir, err)
		}
	})
	t.Cleanup(free)
	return free
}

func fill(f *os.File, stop *atomic.Bool) error {
	block := make([]byte, 4096)
	for !stop.Load() {
		if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
			time.Sleep(time.Millisecond)
		} else if err != nil {
			return err
		}
	}
	return nil
}
