package autoconfig

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPathAvoidsConsulCache(t *testing.T) {
	const usual, second = "auto-config.json", "lictor-auto-config.json"
	for _, c := range []struct{ file, content, want string }{
		{"node-id", "", usual},
		{usual, `{"Settings":{},"Cert":"pem"}`, usual},
		{usual, "\x00encrypted", usual},
		{usual, `{"Config":{},"Certificate":{}}`, second},
		{second, `{"Settings":{}}`, second},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := filepath.Base(Path(dir)); got != c.want {
			t.Errorf("with %q in %s: got %s, want %s", c.content, c.file, got, c.want)
		}
	}
}
