package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

func TestIsFromInit(t *testing.T) {
	const header = "# Written by lictor init.\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  bool
	}{
		"unchanged":       {map[string]string{initConfigFile: header}, true},
		"deleted comment": {map[string]string{initConfigFile: "", initTokensFile: header}, true},
		"handwritten":     {map[string]string{initConfigFile: "", initTokensFile: ""}, false},
		"renamed":         {map[string]string{"agent.hcl": header, initTokensFile: header}, false},
	} {
		h := &host{configDir: t.TempDir()}
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(h.configDir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := h.isFromInit(); got != c.want {
			t.Errorf("%s: isFromInit() = %t", name, got)
		}
	}
}
