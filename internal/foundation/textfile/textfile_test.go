package textfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEncodings(t *testing.T) {
	const want = "aé😀\n"
	for name, raw := range map[string]string{
		"UTF-8":             want,
		"UTF-8, BOM, CRLF":  "\ufeffaé😀\r\n",
		"UTF-16LE with BOM": "\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde\r\x00\n\x00",
		"UTF-16BE with BOM": "\xfe\xff\x00a\x00\xe9\xd8\x3d\xde\x00\x00\n",
		"UTF-16LE":          "a\x00\xe9\x00\x3d\xd8\x00\xde\n\x00",
		"UTF-16BE":          "\x00a\x00\xe9\xd8\x3d\xde\x00\x00\n",
	} {
		if got, err := ReadAll(strings.NewReader(raw)); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestErrorsNameFileAndCause(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.hcl")
	if _, err := Read(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
	for cause, raw := range map[string]string{
		"odd number of bytes": "\xff\xfea\x00b",
		"unpaired surrogate":  "\xff\xfe\x3d\xd8a\x00",
		"UTF-32":              "\xff\xfe\x00\x00a\x00\x00\x00",
	} {
		if err := os.WriteFile(path, []byte(raw), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(path); err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: got %v", cause, err)
		}
	}
}
