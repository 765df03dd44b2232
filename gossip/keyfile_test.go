package gossip

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestKeyringFileEncodings(t *testing.T) {
	const text = `["MDEyMzQ1Njc4OWFiY2RlZg=="]` + "\r\n"
	for name, content := range map[string]string{
		"UTF-8 with BOM": "\ufeff" + text,
		"UTF-16LE":       "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readKeyring(path); err != nil || len(got) != 1 || string(got[0]) != "0123456789abcdef" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
