//go:build crash

package crash

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// runCommand runs a command and returns its trimmed output. It fails the test on error.
func runCommand(t *testing.T, command ...string) string {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(command, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// smallDisk mounts a tmpfs of the given size until the test ends, and returns the mount point.
func smallDisk(t *testing.T, size string) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting requires root")
	}
	dir := t.TempDir()
	runCommand(t, "mount", "-t", "tmpfs", "-o", "mode=0700,size="+size, "lictor-crash", dir)
	t.Cleanup(func() { runCommand(t, "umount", dir) })
	return dir
}

// A faultyDisk is an ext4 file system on a loop device whose sparse image is on a small tmpfs. When the tmpfs is full, write still
// succeeds but fsync fails and the dirty pages are lost, as on a failing disk.
type faultyDisk struct{ backingDir, dir, device string }

func newFaultyDisk(t *testing.T) faultyDisk {
	t.Helper()
	b := faultyDisk{backingDir: smallDisk(t, "24m"), dir: t.TempDir()}
	image := filepath.Join(b.backingDir, "image")
	runCommand(t, "truncate", "-s", "200m", image)
	runCommand(t, "mkfs.ext4", "-q", "-F", "-b", "4096", "-N", "512", "-J", "size=4", image)
	allocateMetadata(t, image)
	b.device = runCommand(t, "losetup", "--find", "--show", image)
	t.Cleanup(func() { runCommand(t, "losetup", "--detach", b.device) })
	// The loop driver treats a short write to the tmpfs as a success. Single-page writes are never short.
	limit := filepath.Join("/sys/block", filepath.Base(b.device), "queue/max_sectors_kb")
	if err := os.WriteFile(limit, []byte("4"), 0o600); err != nil {
		t.Skip(err)
	}
	b.mount(t)
	t.Cleanup(func() { runCommand(t, "umount", b.dir) })
	return b
}

// allocateMetadata allocates the image's metadata blocks, including the journal, so that only file data can be lost. A file system
// that loses metadata may give one block to two files, which no application can survive.
func allocateMetadata(t *testing.T, image string) {
	t.Helper()
	f, err := os.OpenFile(image, os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	free := map[int]bool{} // by block number
	for line := range strings.Lines(runCommand(t, "dumpe2fs", image)) {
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
		t.Fatal("dumpe2fs lists no free blocks")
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
		if err != nil {
			t.Fatal(err)
		}
	}
}

func (b faultyDisk) mount(t *testing.T) {
	t.Helper()
	runCommand(t, "mount", "-o", "errors=continue", b.device, b.dir)
}

// fillDisk keeps consuming all free space in dir until ctx is canceled.
func fillDisk(ctx context.Context, t *testing.T, dir string) {
	f, err := os.OpenFile(filepath.Join(dir, "filler"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Error(err)
		return
	}
	defer f.Close()
	block := make([]byte, 4096)
	for ctx.Err() == nil {
		if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
			time.Sleep(time.Millisecond)
		} else if err != nil {
			t.Error(err)
			return
		}
	}
}

func freeSpace(t *testing.T, dir string) {
	t.Helper()
	if err := os.Remove(filepath.Join(dir, "filler")); err != nil {
		t.Error(err)
	}
}

// newFaultyCluster returns three servers on faulty disks, and the disks by server directory.
func newFaultyCluster(t *testing.T) (servers cluster, disks map[string]faultyDisk) {
	t.Helper()
	disks = map[string]faultyDisk{}
	var dirs []string
	for range 3 {
		b := newFaultyDisk(t)
		disks[b.dir] = b
		dirs = append(dirs, b.dir)
	}
	return newCluster(t, dirs...), disks
}

// TestFollowerWithFsyncFailure makes a follower's fsync fail for a few seconds under light load. The follower must catch up without
// a restart.
func TestFollowerWithFsyncFailure(t *testing.T) {
	servers, disks := newFaultyCluster(t)
	servers.start(t)
	leader := servers.leader(t)
	follower := servers.without(leader)[0]
	w := &workload{servers: servers}
	c := w.newCounter(0)
	write := func(d time.Duration) {
		for start := time.Now(); time.Since(start) < d; time.Sleep(20 * time.Millisecond) {
			c.sent++
			status, _, err := leader.request("PUT", "/v1/kv/"+c.key, fmt.Sprintf("%d %s", c.sent, strings.Repeat("x", 5000)))
			if err == nil && status == http.StatusOK {
				c.acked = c.sent
			}
		}
	}
	write(time.Second)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var filling sync.WaitGroup
	filling.Go(func() { fillDisk(ctx, t, disks[follower.dir].backingDir) })
	write(4 * time.Second) // fsync fails throughout
	cancel()
	filling.Wait()
	freeSpace(t, disks[follower.dir].backingDir)
	write(time.Second)
	w.verify(t, cluster{follower})
	t.Logf("%d writes", c.sent)
}

// TestLeaderWithFsyncFailure makes the leader's fsync fail under load. It then remounts the disk to drop the cached pages that were
// never written, so the server restarts from the data that is really on disk.
func TestLeaderWithFsyncFailure(t *testing.T) {
	servers, disks := newFaultyCluster(t)
	w := runLeaderDiskFailure(t, servers, func(s *server) string { return disks[s.dir].backingDir }, func(s *server) {
		s.kill()
		runCommand(t, "umount", s.dir)
		disks[s.dir].mount(t)
		s.start(t)
	})
	t.Logf("%d writes in %d keys", w.sent, len(w.counters))
}
