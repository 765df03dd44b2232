//go:build crash

package crash

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/tinylib/msgp/msgp"
)

const (
	million   = 1_000_000
	valueSize = 100 // bytes
	// maxMemoryRatio limits resident memory during a snapshot save or restore, as a multiple of the live heap of about 170 MiB.
	// A restore holds two states, GC headroom and the program itself.
	maxMemoryRatio = 3.0
)

// TestMillionKeys checks peak memory during snapshot operations. It imports a Consul snapshot of a million keys, saves a snapshot,
// and then restores both snapshots over the existing data.
func TestMillionKeys(t *testing.T) {
	s := newServer(t)
	s.debug = true
	s.client.Timeout = 5 * time.Minute
	s.start(t)
	t.Cleanup(s.kill)
	if _, err := s.waitReady(time.Now()); err != nil {
		t.Fatal(err)
	}
	consulPath := filepath.Join(t.TempDir(), "consul.snap")
	writeConsulSnapshot(t, consulPath)
	restore := func(name string) func() {
		return func() {
			file, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			s.snapshotRequest(t, http.MethodPut, file, io.Discard)
		}
	}
	s.peakRSS(t, "import", restore(consulPath))
	live := s.liveHeap(t)
	lictorPath := filepath.Join(t.TempDir(), "ours.snap")
	for _, step := range []struct {
		name string
		do   func()
	}{{"save", func() {
		file, err := os.Create(lictorPath)
		if err != nil {
			t.Fatal(err)
		}
		s.snapshotRequest(t, http.MethodGet, nil, file)
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
	}}, {"restore", restore(lictorPath)}, {"import over existing data", restore(consulPath)}} {
		peak := s.peakRSS(t, step.name, step.do)
		t.Logf("%s: at most %d MiB resident, %d MiB live: %.2f", step.name, peak>>20, live>>20, float64(peak)/float64(live))
		if float64(peak) > maxMemoryRatio*float64(live) {
			t.Errorf("%s used more than %.1f times the live heap", step.name, maxMemoryRatio)
		}
	}
	if after := s.liveHeap(t); float64(after) > 1.2*float64(live) {
		t.Errorf("%d bytes are live after the restore, %d before", after, live)
	}
}

// peakRSS calls fn and returns the server's peak resident memory during the call, in bytes.
func (s *server) peakRSS(t *testing.T, name string, fn func()) int64 {
	t.Helper()
	proc := fmt.Sprintf("/proc/%d/", s.cmd.Process.Pid)
	if err := os.WriteFile(proc+"clear_refs", []byte("5"), 0); err != nil { // resets VmHWM
		t.Fatal(err)
	}
	start := time.Now()
	fn()
	status, err := os.ReadFile(proc + "status")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	if found == nil {
		t.Fatal("no VmHWM")
	}
	peak, err := strconv.ParseInt(string(found[1]), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: %v, at most %d MiB resident", name, time.Since(start).Round(time.Millisecond), peak>>10)
	return peak << 10
}

// liveHeap returns the server's heap size after a garbage collection, in bytes.
func (s *server) liveHeap(t *testing.T) int64 {
	t.Helper()
	res, err := s.client.Get(fmt.Sprintf("http://127.0.0.1:%d/debug/pprof/heap?gc=1&debug=1", s.ports[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`# HeapAlloc = (\d+)`).FindSubmatch(text)
	if found == nil {
		t.Fatalf("no HeapAlloc in the heap profile: %.200s", text)
	}
	n, err := strconv.ParseInt(string(found[1]), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (s *server) snapshotRequest(t *testing.T, method string, body io.Reader, dst io.Writer) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, fmt.Sprintf("http://127.0.0.1:%d/v1/snapshot", s.ports[0]), body)
	if err != nil {
		t.Fatal(err)
	}
	res, err := s.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(res.Body)
		t.Fatalf("%s: %s %s", method, res.Status, text)
	}
	if _, err := io.Copy(dst, res.Body); err != nil {
		t.Fatal(err)
	}
}

// writeConsulSnapshot writes a snapshot of a million keys in Consul's format.
func writeConsulSnapshot(t *testing.T, name string) {
	t.Helper()
	state, err := os.Create(filepath.Join(t.TempDir(), "state.bin"))
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	buffered := bufio.NewWriter(state)
	row := msgp.AppendUint64(msgp.AppendString(msgp.AppendMapHeader(nil, 1), "LastIndex"), million+9)
	value := string(bytes.Repeat([]byte("v"), valueSize))
	for i := range million {
		if _, err := buffered.Write(row); err != nil {
			t.Fatal(err)
		}
		row = msgp.AppendMapHeader(append(row[:0], 2), 4)
		row = msgp.AppendString(msgp.AppendString(row, "Key"), fmt.Sprintf("app/%03d/key-%d", i%1000, i))
		row = msgp.AppendString(msgp.AppendString(row, "Value"), value)
		row = msgp.AppendUint64(msgp.AppendString(row, "CreateIndex"), uint64(i+9))
		row = msgp.AppendUint64(msgp.AppendString(row, "ModifyIndex"), uint64(i+9))
	}
	if _, err := buffered.Write(row); err != nil {
		t.Fatal(err)
	}
	if err := buffered.Flush(); err != nil {
		t.Fatal(err)
	}
	size, err := state.Seek(0, io.SeekCurrent)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := state.Seek(0, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	out, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	z, err := gzip.NewWriterLevel(out, gzip.BestSpeed)
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(z)
	sums := ""
	add := func(name string, size int64, src io.Reader) {
		sum := sha256.New()
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.MultiWriter(w, sum), src); err != nil {
			t.Fatal(err)
		}
		sums += fmt.Sprintf("%x  %s\n", sum.Sum(nil), name)
	}
	meta := fmt.Sprintf(`{"Version":1,"ID":"2-%[1]d-1","Index":%[1]d,"Term":2,"Size":%[2]d}`, million+9, size)
	add("meta.json", int64(len(meta)), bytes.NewReader([]byte(meta)))
	add("state.bin", size, state)
	checksums := sums
	add("SHA256SUMS", int64(len(checksums)), bytes.NewReader([]byte(checksums)))
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
}
