package main

import (
	"bytes"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const updateReference = "go test ./cmd/lictor -run TestCLIReference -update"

const referenceIntro = "# CLI reference\n\n" +
	"<!-- Generated from the command table by: " + updateReference + " -->\n\n" +
	"Flags go before positional arguments. They take one or two dashes, as `-name=value` or `-name value`. Write boolean flags as\n" +
	"`-name` or `-name=false`. Unless a command says otherwise, the exit code is 0 on success and 1 on error; an unknown top-level\n" +
	"command exits with 127. Every command accepts `-help`. For shell completion, see `lictor completion --help`.\n"

func TestCLIReference(t *testing.T) {
	const path = "../../docs/reference/cli.md"
	want := bytes.NewBufferString(referenceIntro)
	writeMarkdown(want, commands())
	if *update {
		if err := os.WriteFile(path, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want.String(), string(got)); diff != "" {
		t.Errorf("docs/reference/cli.md is out of date; run %s (-want +got):\n%s", updateReference, diff)
	}
	if n := bytes.Count(got, []byte("| `-http-addr=<address>` | Agent HTTP")); n != 1 {
		t.Errorf("the shared -http-addr is listed %d times, want once", n)
	}
}
