//go:build e2e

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
	"testing"
	"time"

	"github.com/tinylib/msgp/msgp"
)

const million = 1_000_000

// TestMillionKeys checks peak memory during snapshot operations. It imports a Consul snapshot of a million keys, saves a snapshot,
// and then restores both snapshots over the existing data.
func TestMillionKeys(t *testing.T) {
	s := newServer(t, "server", t.TempDir())
	s.Settings["enable_debug"], s.HTTP.Timeout = true, 5*time.Minute
	cluster{s}.start(t)
	consulPath, lictorPath := writeConsulSnapshot(t, million, 100), filepath.Join(t.TempDir(), "ours.snap")
	imported := s.measure(t, func() { s.restore(t, consulPath) })
	imported.check(t, "import", imported.limit())
	live := s.liveHeap(t)
	use := s.measure(t, func() { s.save(t, lictorPath) })
	use.check(t, "save", use.limit())
	use = s.measure(t, func() { s.restore(t, lictorPath) })
	use.check(t, "restore", use.restoreLimit())
	use = s.measure(t, func() { s.restore(t, consulPath) })
	use.check(t, "import over existing data", use.restoreLimit())
	if after := s.liveHeap(t); after > live*6/5 {
		t.Errorf("%d MiB are live after the restores, and %d MiB before", after>>20, live>>20)
	}
}

func (s *server) save(t testing.TB, name string) {
	t.Helper()
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	s.snapshotRequest(t, http.MethodGet, nil, file)
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
}

func (s *server) restore(t testing.TB, name string) {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s.snapshotRequest(t, http.MethodPut, file, io.Discard)
}

func (s *server) snapshotRequest(t testing.TB, method string, body io.Reader, dst io.Writer) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.URL+"/v1/snapshot", body)
	if err != nil {
		t.Fatal(err)
	}
	res, err := s.HTTP.Do(req)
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

// writeConsulSnapshot writes a snapshot of keys under app/ in Consul's format, and returns its path.
func writeConsulSnapshot(t testing.TB, keys, valueSize int) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "consul.snap")
	state, err := os.Create(filepath.Join(t.TempDir(), "state.bin"))
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	buffered := bufio.NewWriter(state)
	row := msgp.AppendUint64(msgp.AppendString(msgp.AppendMapHeader(nil, 1), "LastIndex"), uint64(keys+9))
	value := string(bytes.Repeat([]byte("v"), valueSize))
	for i := range keys {
		if _, err := buffered.Write(row); err != nil {
			t.Fatal(err)
		}
		row = msgp.AppendMapHeader(append(row[:0], 2), 4)
		row = msgp.AppendString(msgp.AppendString(row, "Key"), fmt.Sprintf("app/%04d/%.16x/status", i/1000, sha256.Sum256(fmt.Append(nil, i))))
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
	meta := fmt.Sprintf(`{"Version":1,"ID":"2-%[1]d-1","Index":%[1]d,"Term":2,"Size":%[2]d}`, keys+9, size)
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
	return name
}
