//go:build e2e

package upgrade

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// An archive is the content of a .tar.gz file, by path. Fixtures and snapshots both have that format.
type archive map[string][]byte

func archivePath(version, name string) string {
	return filepath.Join("testdata", version, name+".tar.gz")
}

// loadArchive reads a fixture of a release.
func loadArchive(t *testing.T, version, name string) archive {
	t.Helper()
	data, err := os.ReadFile(archivePath(version, name))
	proccluster.Must(t, err)
	return unpack(t, data)
}

func unpack(t *testing.T, data []byte) archive {
	t.Helper()
	z, err := gzip.NewReader(bytes.NewReader(data))
	proccluster.Must(t, err)
	files := archive{}
	for r := tar.NewReader(z); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		proccluster.Must(t, err)
		files[header.Name], err = io.ReadAll(r)
		proccluster.Must(t, err)
	}
}

// pack writes the files without owners or timestamps, in the given order or else sorted.
func (a archive) pack(t *testing.T, order ...string) []byte {
	t.Helper()
	if order == nil {
		order = slices.Sorted(maps.Keys(a))
	}
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	w := tar.NewWriter(z)
	for _, name := range order {
		proccluster.Must(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(a[name]))}))
		_, err := w.Write(a[name])
		proccluster.Must(t, err)
	}
	proccluster.Must(t, errors.Join(w.Close(), z.Close()))
	return out.Bytes()
}

// extract writes the files to a temporary directory and returns its path.
func (a archive) extract(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	a.writeTo(t, dir)
	return dir
}

func (a archive) writeTo(t *testing.T, dir string) {
	t.Helper()
	for name, data := range a {
		path := filepath.Join(dir, name)
		proccluster.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		proccluster.Must(t, os.WriteFile(path, data, 0o600))
	}
}

func readTree(t *testing.T, dir string) archive {
	t.Helper()
	files := archive{}
	proccluster.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	}))
	return files
}
