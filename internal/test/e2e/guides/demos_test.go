//go:build e2e && linux

package guides

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
)

var (
	// A row of a demonstration's table has an agent's web UI, DNS port and process ID.
	agentRow         = regexp.MustCompile(`(?m)/ui/ +(\d+) +\d+$`)
	suggestedCommand = regexp.MustCompile(`(?m)^  (export|dig|/\S+/lictor) .*$`)
)

// TestDemonstrations follows the output of each demonstration in zsh. README.md covers make run.
func TestDemonstrations(t *testing.T) {
	repo, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	for target, want := range map[string]struct{ addresses, dnsPorts int }{"cluster": {4, 4}, "federation": {4, 4}, "mesh": {1, 0}} {
		t.Run("make-"+target, func(t *testing.T) {
			t.Parallel()
			s := startZsh(t, repo)
			follow := func(text string) {
				page, err := manual.Parse("make "+target, text)
				if err != nil {
					t.Fatal(err)
				}
				s.RunPage(t, page)
			}
			follow("<!-- test: terminal until printed Ctrl-C stops -->\n```sh\nmake " + target + "\n```\n")
			printed, _ := s.Run(t, `cat "$terminal_output"`)
			addresses, rows := uiAddress.FindAllString(printed, -1), agentRow.FindAllStringSubmatch(printed, -1)
			commands := suggestedCommand.FindAllString(printed, -1)
			if len(addresses) != want.addresses || len(rows) != want.dnsPorts || len(commands) == 0 {
				t.Fatalf("want %+v and commands in:\n%s", want, printed)
			}
			for _, address := range addresses {
				follow("```sh\nopens " + address + "\n```\n")
			}
			for _, row := range rows {
				follow("<!-- test: wait until dig @127.0.0.1 -p " + row[1] + " consul.service.consul +short | grep -x 127.0.0.1 -->\n")
			}
			for _, command := range commands {
				if strings.HasPrefix(command, "  dig") { // it succeeds without an answer
					follow("<!-- test: wait until " + command + " | grep consul -->\n")
				} else {
					follow("```sh\n" + command + "\n```\n")
				}
			}
		})
	}
}
