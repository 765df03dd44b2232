package cluster

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestRetireFiles(t *testing.T) {
	for _, c := range []struct{ name, before, after string }{
		{initConfigFile, "# encrypt = 1, é\nencrypt = \"k\"\nencrypt_verify_incoming = true\n", "# encrypt = 1, é\nencrypt_verify_incoming = true\n"},
		{initConfigFile, "server = true\r\nretry_join = [\r\n\"a\",\r\n]\r\nbootstrap_expect = 3\r\n", "server = true\n"},
		{initConfigFile, `tls "defaults" { ca_file = "a", key_file = "b" } tls { https { key_file = "c" } }`, `tls "defaults" { } tls { https { key_file = "c" } }`},
		{initTokensFile, `acl { tokens { agent = "a" agent_recovery = "r" dns = "d" } }`, `acl { tokens { agent_recovery = "r" } }`},
		{initConfigFile, `{"server": true}`, `{"server": true}`},
		{"mine.hcl", `retry_join = ["a"]`, `retry_join = ["a"]`},
	} {
		file := filepath.Join(t.TempDir(), c.name)
		if err := os.WriteFile(file, []byte(c.before), 0o640); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second run must not overwrite the copy
			if err := retireFiles(&cli.Console{Out: io.Discard}, []string{file}); err != nil {
				t.Fatal(err)
			}
		}
		after, _ := os.ReadFile(file)
		saved, _ := os.ReadFile(file + retiredSuffix)
		if string(after) != c.after || (len(saved) > len(after)) != (c.before != c.after) {
			t.Errorf("%q became %q, with the copy %q", c.before, after, saved)
		}
	}
}
