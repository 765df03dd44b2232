package datadir

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/tinylib/msgp/msgp"
	"go.etcd.io/bbolt"

	"lictor/internal/snapshot/consulsnap"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func consulDir(t *testing.T, version string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, exec.Command("tar", "-xzof", "../testdata/consul-"+version+"-server.tar.gz", "-C", dir).Run())
	return dir
}

func write(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)))
}

func noLock(string) (func() error, error) { return func() error { return nil }, nil }

func TestVerifyDetectsConsulByContent(t *testing.T) {
	for version, store := range map[string]struct{ file, bucket string }{
		"1.7.3": {"raft/raft.db", "conf"}, "1.16.4": {"raft/raft.db", "conf"}, "1.21.4": {"raft/wal/wal-meta.db", metadb.StableBucket},
	} {
		dir := consulDir(t, version)
		must(t, Adopt(dir, noLock))
		file, stamp := filepath.Join(dir, store.file), time.Now().Add(time.Hour)
		must(t, errors.Join(os.Chtimes(file, stamp, stamp), os.RemoveAll(filepath.Join(dir, "raft/snapshots"))))
		must(t, Verify(dir))

		db, err := bbolt.Open(file, 0o600, nil)
		must(t, err)
		must(t, db.Update(func(tx *bbolt.Tx) error { // as Raft does at every start
			b, key := tx.Bucket([]byte(store.bucket)), []byte("CurrentTerm")
			return b.Put(key, append([]byte(nil), b.Get(key)...))
		}))
		must(t, errors.Join(db.Close(), os.Chtimes(file, stamp, stamp)))
		if err := Verify(dir); err == nil || !strings.Contains(err.Error(), "Consul has run") {
			t.Errorf("%s: %v", version, err)
		}

		must(t, os.RemoveAll(filepath.Join(dir, "raft")))
		must(t, Verify(dir))
		write(t, dir, "raft/raft.db", "new")
		if Verify(dir) == nil {
			t.Errorf("%s: new Raft data was accepted", version)
		}
	}
}

func TestInterruptedCopyStartsOver(t *testing.T) {
	dir := consulDir(t, "1.16.4")
	write(t, dir, "services/deregistered", "{}")
	write(t, dir, "checks/state/ttl", "passing")
	broken := filepath.Join(dir, "checks", "broken")
	must(t, os.Symlink("missing", broken))
	if err := Adopt(dir, noLock); err == nil || Adopted(dir) {
		t.Fatalf("an incomplete copy was committed: %v", err)
	}
	must(t, errors.Join(os.Remove(broken), os.Remove(filepath.Join(dir, "services", "deregistered"))))
	write(t, dir, "acl-tokens.json", "changed")
	must(t, Adopt(dir, noLock))
	for name, want := range map[string]string{
		"acl-tokens.json": "changed", "checks/state/ttl": "passing", "services/deregistered": "", "serf/local.snapshot": "",
	} {
		if got, _ := os.ReadFile(filepath.Join(Resolve(dir), name)); string(got) != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
}

func TestAdoptKeepsOtherDataInSubdir(t *testing.T) {
	dir := consulDir(t, "1.7.3")
	write(t, dir, "lictor/node-id", "other")
	err := Adopt(dir, noLock)
	if got, _ := os.ReadFile(filepath.Join(dir, "lictor/node-id")); err == nil || string(got) != "other" || Adopted(dir) {
		t.Errorf("node-id = %q, error: %v", got, err)
	}
}

type fields = map[string]any

func writeSnapshot(t *testing.T, dir string, index int, tokens ...fields) {
	content := []byte("\x81\xa9LastIndex\x01")
	for _, token := range tokens {
		var err error
		content, err = msgp.AppendIntf(append(content, byte(consulsnap.Token)), token)
		must(t, err)
	}
	write(t, dir, fmt.Sprintf("raft/snapshots/2-%d-%d/state.bin", index, time.Now().UnixMilli()), string(content))
}

func TestSnapshotAloneIdentifiesConsul(t *testing.T) {
	dir := t.TempDir()
	writeSnapshot(t, dir, 1)
	if consul, err := IsConsulServer(dir); !consul || err != nil {
		t.Errorf("got %t, %v", consul, err)
	}
}

func TestManagementTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, management := t.TempDir(), []any{fields{"ID": ManagementPolicyID}}
		soon, err := time.Now().Add(time.Minute).MarshalBinary()
		must(t, err)
		writeSnapshot(t, dir, 9, fields{"SecretID": "revoked", "Policies": management})
		writeSnapshot(t, dir, 10, fields{"SecretID": "global", "Policies": management}, fields{"SecretID": "local", "Policies": management, "Local": true},
			fields{"SecretID": "legacy", "Type": "management"}, fields{"SecretID": "expiring", "Policies": management, "ExpirationTime": string(soon)},
			fields{"SecretID": "app", "Policies": []any{fields{"ID": "other"}}})
		want := func(tokens ManagementTokens, valid string) {
			t.Helper()
			for secret := range strings.FieldsSeq("revoked global local legacy expiring app") {
				if got := tokens.Has(secret); got != strings.Contains(valid, secret) {
					t.Errorf("Has(%q) = %t, want only %q", secret, got, valid)
				}
			}
		}
		local, err := ReadManagementTokens(dir, true)
		must(t, err)
		want(local, "local")
		all, err := ReadManagementTokens(dir, false)
		must(t, err)
		want(all, "global local legacy expiring")
		time.Sleep(time.Minute)
		want(all, "global local legacy")
		time.Sleep(maxSnapshotAge)
		want(all, "")
	})
}
