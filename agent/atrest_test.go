package agent

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/httpapi"
	"lictor/internal/foundation/atrest"
)

// writeKeyFile writes a key file with the given lines.
func writeKeyFile(t *testing.T, path string, lines ...string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
}

func newKey() string {
	key := make([]byte, atrest.KeySize)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// filesContaining returns the files under dir that contain text.
func filesContaining(t *testing.T, dir, text string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if bytes.Contains(content, []byte(text)) {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func (s *testAgent) rotate() (r httpapi.AtRestReport) {
	s.t.Helper()
	status, text := s.call("PUT", "/v1/agent/at-rest/rotate", "")
	if err := json.Unmarshal([]byte(text), &r); status != http.StatusOK || err != nil {
		s.t.Fatalf("rotate: %d %s", status, text)
	}
	return r
}

func TestEncryptionAtRest(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "keys")
	const acls = `acl { enabled = true default_policy = "allow" enable_token_persistence = true }`
	section := fmt.Sprintf("encryption_at_rest { key_file = %q }", file)
	s := start(t, dir, acls)
	write := func() {
		for _, w := range []struct{ path, body string }{
			{"/v1/kv/key", "confidential"},
			{"/v1/agent/service/register", `{"Name":"web","Meta":{"m":"confidential"},"Check":{"CheckID":"ttl","TTL":"1h"}}`},
			{"/v1/agent/check/update/ttl", `{"Status":"passing","Output":"confidential"}`},
			{"/v1/agent/check/register", `{"Name":"confidential","AliasService":"web"}`}, // its ID is in check-status.json
			{"/v1/agent/token/replication", `{"Token":"confidential"}`},
		} {
			if status, text := s.call("PUT", w.path, w.body); status != http.StatusOK {
				t.Fatalf("%s: %d %s", w.path, status, text)
			}
		}
	}
	write()
	if filesContaining(t, s.Cfg.Node.DataDir, "confidential") == nil {
		t.Fatal("plaintext not found before encryption was enabled")
	}

	old, next := newKey(), newKey()
	writeKeyFile(t, file, old)
	s.configure(acls, section)
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	if r := s.rotate(); !r.Done || r.Writes == "" {
		t.Errorf("%+v", r)
	}
	write()
	if found := filesContaining(t, s.Cfg.Node.DataDir, "confidential"); found != nil {
		t.Errorf("plaintext found in %v", found)
	}

	writeKeyFile(t, file, next)
	if err := s.Reload(); err == nil || !strings.Contains(err.Error(), "is still in use") {
		t.Errorf("reload without a key that is in use: %v", err)
	}
	if status, text := s.call("PUT", "/v1/agent/at-rest/rotate", ""); status == http.StatusOK || !strings.Contains(text, "is still in use") {
		t.Errorf("rotation without a key that is in use: %d %s", status, text)
	}
	writeKeyFile(t, file, next, old)
	if r := s.rotate(); !r.Done || len(r.Unused) != 1 {
		t.Errorf("%+v", r)
	}
	writeKeyFile(t, file, next)
	if err := s.Reload(); err != nil {
		t.Error(err)
	}
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}

	for _, hcl := range []string{"", fmt.Sprintf("encryption_at_rest { key_file = %q }", file+"2")} {
		writeKeyFile(t, file+"2", old)
		wrong, err := newTestAgent(t, serverHCL(t, dir), acls, hcl)
		if err != nil {
			t.Fatal(err)
		}
		if err := wrong.Start(); err == nil || !strings.Contains(err.Error(), "data is encrypted with the key") {
			t.Errorf("start without the key: %v", err)
		}
	}
	s = start(t, dir, acls, section)
	if got := s.get("/v1/kv/key?raw"); got != "confidential" {
		t.Errorf("%q", got)
	}
	if got := s.get("/v1/agent/services"); !strings.Contains(got, "confidential") {
		t.Errorf("%q", got)
	}
	s.configure(acls, fmt.Sprintf("encryption_at_rest { key_file = %q enabled = false }", file))
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	if r := s.rotate(); !r.Done || r.Writes != "" {
		t.Errorf("%+v", r)
	}
	s.configure(acls)
	if err := s.Reload(); err != nil {
		t.Error(err)
	}
}
