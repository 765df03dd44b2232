package architecture

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Git for Windows sets core.autocrlf, and a script with CRLF does not start.
func TestCheckoutOnWindowsKeepsLineEnds(t *testing.T) {
	if _, err := os.Stat("../../../../.git"); err != nil {
		t.Skip("the source is not a Git checkout")
	}
	out, err := exec.Command("git", "-c", "safe.directory=*", "-C", "../../../..", "ls-files", "--eol").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("git ls-files listed no files: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		if !strings.Contains(line, "eol=lf") && !strings.Contains(line, "attr/-text") {
			t.Fatalf(".gitattributes lets Git convert a file: %s", line)
		}
	}
}
