package main

import (
	"encoding/binary"
	"flag"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"lictor/cmd/lictor/cli"
)

func TestDoubledSlashes(t *testing.T) {
	a := newRealAgent(t, oneServer)
	step := func(line, want string) {
		t.Helper()
		a.expectOutput(0, line)
		if _, out, _ := a.lictor("kv", "get", "-recurse"); strings.Join(strings.Fields(out), " ") != want {
			t.Fatalf("after %s: got %q, want %q", line, out, want)
		}
	}
	step("kv put a//b blue", "a/b:blue")
	a.expectOutput(0, "kv get a//b", "blue")
	a.expectOutput(0, "watch -type key -key /a//b", `"a/b"`)
	a.expectOutput(0, "watch -type keyprefix -prefix /", `"a/b"`)
	step("kv delete -recurse a//", "a/b:blue")
	step("kv delete a//b", "")
	step(`kv import -prefix=a [{"key":"/b","value":"MQ=="}]`, "a/b:1")
	step(`kv import [{"key":"a//b","value":"Mg=="},{"key":"a/b","value":"MQ=="}]`, "a//b:2 a/b:1")
	step("kv put a//b red", "a//b:red a/b:1")
	a.expectOutput(0, "kv get a//b", "red")
	step("kv delete a//b", "a/b:1")
}

// saveUTF16 writes text as Windows PowerShell's > does, and returns the bytes.
func saveUTF16(t *testing.T, name, text string) string {
	t.Helper()
	var raw []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		raw = binary.LittleEndian.AppendUint16(raw, unit)
	}
	if err := os.WriteFile(name, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestWindowsFiles(t *testing.T) {
	a := newRealAgent(t, oneServer)
	t.Chdir(t.TempDir())
	for _, row := range []struct{ command, file, text, want string }{
		{"services register ", "s.json", `{"service": {"name": "web", "id": "web-1"}}`, "Registered service: web"},
		{"services deregister ", "s.hcl", `service { id = "web-1" }`, "Deregistered service: web-1"},
		{"config write ", "e.hcl", "Kind = \"service-defaults\"\nName = \"web\"", "written: service-defaults/web"},
		{"kv import @", "k.json", `[{"key": "größe", "value": "MQ=="}]`, "Imported: größe"},
		{"members -token-file=", "token", "secret", "alive"},
	} {
		saveUTF16(t, row.file, row.text+"\n")
		a.expectOutput(0, row.command+row.file, row.want)
	}
	raw := saveUTF16(t, "value", "a\n")
	a.expectOutput(0, "kv put -partition= k @value")
	if _, out, _ := a.lictor("kv", "get", "k"); out != raw+"\n" {
		t.Errorf("value %q was stored as %q", raw, out)
	}
}

func TestValidateReadsKeyFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newScript(t)
	s.run("lictor tls ca create")
	s.run("lictor tls cert create -server")
	for from, to := range map[string]string{"consul-agent-ca.pem": "ca", "dc1-server-consul-0.pem": "cert", "dc1-server-consul-0-key.pem": "key"} {
		pem, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		saveUTF16(t, to, string(pem))
	}
	saveUTF16(t, "ring", s.run("lictor keygen"))
	for text, want := range map[string]string{
		`tls { defaults { ca_file = "ca" cert_file = "cert" key_file = "key" } }`: "is valid",
		`tls { https { cert_file = "ca" key_file = "key" } }`:                     "private key does not match",
		`tls { https { ca_file = "key" } }`:                                       "failed: tls.https.ca_file: key: contains no certificate",
		`tls { https { ca_file = "none" } }`:                                      "failed: tls.https.ca_file: open none",
		`encryption_at_rest { key_file = "ring" }`:                                "is valid",
		`encryption_at_rest { key_file = "cert" }`:                                "failed: encryption_at_rest.key_file",
	} {
		saveUTF16(t, "a.hcl", `data_dir = "d" bind_addr = "127.0.0.1" `+text)
		if got := s.run("lictor validate a.hcl"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestBoolWord(t *testing.T) {
	for line, want := range map[string]string{
		"-b": "true", "-b true": "true", "--b false -s x cat": "false cat", "-b cat": "true cat",
		"-b=": "false", "-b ''": "false", "-b=true false": "true false", "-b -- false": "true false",
	} {
		var b cli.BoolWord
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		fs.Var(&b, "b", "")
		fs.String("s", "", "")
		rest, err := cli.Parse(fs, splitLine(line))
		if got := strings.Join(append([]string{b.String()}, rest...), " "); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", line, got, err, want)
		}
	}
}
