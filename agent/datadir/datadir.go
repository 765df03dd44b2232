// Package datadir lets a server adopt the data directory of a Consul server. Lictor then writes only to one subdirectory, so that
// Consul can start on the directory again.
package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"lictor/internal/foundation/sys/atomicfile"
)

const (
	// Subdir is Lictor's part of an adopted directory. It has the layout of any other data directory.
	Subdir = "lictor"
	// LockFile is the file that a running agent locks. Consul has none.
	LockFile = "lock"

	pendingFile = "adopting"     // in Subdir during the copy; renaming it to recordFile commits the adoption
	recordFile  = "adopted.json" // in Subdir; holds a record
)

// A record describes Consul's files at the time of the copy.
type record struct {
	Raft map[string]string // see raftDigests
}

// copied matches the files that a server takes over. Serf's snapshots are left out, because the server would rejoin the clients
// and other datacenters before the restore.
var copied = []string{"node-id", "acl-tokens.json", "serf/*.keyring", "services/*", "checks/*", "checks/state/*"}

// Adopted reports whether a server has adopted a data directory. An inaccessible Subdir counts, so that an agent that runs as the
// wrong user fails instead of starting empty.
func Adopted(dataDir string) bool {
	if info, err := os.Stat(filepath.Join(dataDir, Subdir)); dataDir == "" || err != nil || !info.IsDir() {
		return false
	}
	_, err := os.Stat(filepath.Join(dataDir, Subdir, recordFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Resolve returns the directory with Lictor's files: Subdir if dataDir is adopted, and otherwise dataDir.
func Resolve(dataDir string) string {
	if Adopted(dataDir) {
		return filepath.Join(dataDir, Subdir)
	}
	return dataDir
}

// CheckUnused fails unless Subdir is missing, empty or an interrupted copy.
func CheckUnused(dataDir string) error {
	dir := filepath.Join(dataDir, Subdir)
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == LockFile })
	if len(entries) == 0 || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == pendingFile }) {
		return nil
	}
	return fmt.Errorf("%s already holds data", dir)
}

// Adopt durably copies a stopped Consul server's node ID, keyrings, tokens and registrations to Subdir. It holds lock on Subdir
// meanwhile, and starts over after an interrupted copy.
func Adopt(dataDir string, lock func(dir string) (unlock func() error, err error)) (err error) {
	dir := filepath.Join(dataDir, Subdir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("%w; run Lictor as Consul's user, and let its service write to this directory", err)
	}
	unlock, err := lock(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := CheckUnused(dataDir); err != nil {
		return fmt.Errorf("%w: move it away, or set data_dir to it", err)
	}
	digests, err := raftDigests(dataDir) // before the copy, so that Verify detects a Consul that starts during it
	if err != nil {
		return err
	}
	content, err := json.Marshal(record{Raft: digests})
	if err != nil {
		return err
	}
	pending := filepath.Join(dir, pendingFile)
	for _, step := range []func() error{
		func() error { return os.WriteFile(pending, nil, 0o600) },
		func() error { return errors.Join(atomicfile.SyncDir(dir), atomicfile.SyncDir(dataDir)) },
		func() error { return removeCopies(dir) },
		func() error { return copyFiles(dataDir, dir) },
		func() error { return atomicfile.Replace(pending, content, 0o600) },
		func() error { return atomicfile.Rename(pending, filepath.Join(dir, recordFile)) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(dir)
}

// removeCopies removes what an interrupted copy has left, which Consul may have deleted since.
func removeCopies(dir string) error {
	names, err := matchFiles(dir, append([]string{"*" + atomicfile.Temporary, "serf/*" + atomicfile.Temporary}, copied...))
	for _, name := range names {
		path := filepath.Join(dir, name)
		err = errors.Join(err, os.Remove(path), atomicfile.SyncDir(filepath.Dir(path)))
	}
	return err
}

func copyFiles(from, to string) error {
	names, err := matchFiles(from, copied)
	if err != nil {
		return err
	}
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		path := filepath.Join(to, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := atomicfile.Replace(path, content, 0o600); err != nil {
			return err
		}
	}
	if err := atomicfile.SyncDir(filepath.Join(to, "checks")); !errors.Is(err, fs.ErrNotExist) { // for the entry of checks/state
		return err
	}
	return nil
}

// Verify fails if Consul has run on an adopted directory since the copy. Deleted files and changed timestamps are no evidence of that.
func Verify(dataDir string) error {
	dir := filepath.Join(dataDir, Subdir)
	current, err := raftDigests(dataDir)
	if err != nil || len(current) == 0 {
		return err
	}
	keep := fmt.Sprintf("If Lictor has the current data, disable Consul and move %s out of the data directory", filepath.Join(dataDir, "raft"))
	content, err := os.ReadFile(filepath.Join(dir, recordFile))
	if err != nil {
		return err
	}
	var r record
	if err := json.Unmarshal(content, &r); err != nil {
		return fmt.Errorf("%s is corrupt: %w. %s", filepath.Join(dir, recordFile), err, keep)
	}
	for name, digest := range current {
		if r.Raft[name] != digest {
			return fmt.Errorf("%s has changed: Consul has run since Lictor adopted this directory. "+
				"If Consul has the current data, delete %s on every server and cut over again. %s (see %s)",
				filepath.Join(dataDir, name), dir, keep, MigrationGuide())
		}
	}
	return nil
}

// MigrationGuide names the manual's steps for an error about a Consul server's directory. A pod needs other steps than a host.
func MigrationGuide() string {
	if os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		return "docs/operations/consul-k8s.md#migrate-a-running-statefulset"
	}
	return "docs/operations/migrating.md"
}
