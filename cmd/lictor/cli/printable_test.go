package cli

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
)

func TestTextfKeepsArgumentsOnTheirLine(t *testing.T) {
	got := Textf("%-4s|%q|%v|%3d|%s\n", "a\n", "b\n", errors.New("\x1b[2K\u202e"), 7, "no\u00a0break \u200c")
	if want := "a\ufffd  |\"b\\n\"|\ufffd[2K\ufffd|  7|no\u00a0break \u200c\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPrintableLinesKeepsTheLayout(t *testing.T) {
	if got := PrintableLines("a {\r\n\tb\r\x1b\n}"); got != "a {\r\n\tb\ufffd\ufffd\n}" {
		t.Errorf("got %q", got)
	}
}

func TestColumnsKeepEachRowOnOneLine(t *testing.T) {
	var out strings.Builder
	rows := [][]string{{"ID", "Port"}, {"a\r\nb", "80"}}
	WriteColumns(&out, rows, "")
	if want := "ID    Port\na\ufffd\ufffdb  80\n"; out.String() != want || rows[1][0] != "a\r\nb" {
		t.Errorf("got %q from %q", out.String(), rows)
	}
}

func TestShellReadsSuggestedWordsBack(t *testing.T) {
	if got := ShellArgs("service:web-1", "-web"); got != "-- service:web-1 -web" {
		t.Errorf("got %s", got)
	}
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("needs bash")
	}
	words := []string{"web", "", "a b", "it's", "$(echo x)", "`echo x`", "*", "~", `back\slash`, "caf\u00e9", "a\r\x1b[2K\n1'\\", "tab\t", "\xff"}
	out, err := exec.Command(bash, "-c", Printable(`printf '%s|' `+ShellArgs(words...))).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(out) != want {
		t.Errorf("got %q and error %v, want %q", out, err, want)
	}
}
