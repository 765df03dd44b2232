package problem

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate "+docsFile)

const docsFile = "docs/reference/problems.md"

// TestDocs requires a section in the manual for each code.
func TestDocs(t *testing.T) {
	want, path := referencePage(t), "../../../"+docsFile
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || string(have) != want {
		t.Errorf("%s does not match Kinds (%v); run: go test ./internal/foundation/problem -run TestDocs -update", docsFile, err)
	}
}

// codeWords matches the commands, permissions, configuration keys and names in advice.
var codeWords = regexp.MustCompile(strings.Join([]string{
	`lictor (?:(?:cluster|init|troubleshoot|connect ca|connect) [\w-]+|acl set-agent-token agent TOKEN|check-security|join)(?: -[\w=]+)*`,
	`ulimit -n`,
	`https://`,
	`\b\w+:(?:read|write)\b`,
	`\b(?:acl|ports|server)\.[\w.]*\w`,
	`\b[\w.]*_[\w.]*\w(?: = true)?`,
}, "|"))

// procedures names the section of docs/operations that continues the advice for a code.
var procedures = map[Code]struct{ title, target string }{
	"certificate_invalid":  {"what expires", "rotation.md#what-expires"},
	"certificate_expiring": {"what expires", "rotation.md#what-expires"},
	"address_unusable":     {"the advertise address", "deployment.md#advertise-address"},
	"unsupported_release":  {"supported releases", "upgrade.md#supported-releases"},
	"join_failed":          {"an agent does not join", "troubleshooting.md#an-agent-does-not-join"},
	"wan_join_failed":      {"failures between datacenters", "datacenters.md#failures"},
	"clock_skew":           {"a clock was ahead", "runbook.md#a-clock-was-ahead"},
	"no_servers":           {"an agent does not join", "troubleshooting.md#an-agent-does-not-join"},
	"no_leader":            {"outage recovery", "runbook.md#outage-recovery"},
	"server_probe_failed":  {"a server is slow or unreachable", "troubleshooting.md#a-server-is-slow-or-unreachable"},
	"sync_failed":          {"the catalog does not match an agent", "troubleshooting.md#the-catalog-does-not-match-an-agent"},
	"replication_failed":   {"ACL and config entry replication", "datacenters.md#acl-and-config-entry-replication"},
	"backup_failed":        {"scheduled backups", "backup.md#scheduled-backups"},
	"audit_failed":         {"the audit log", "security.md#audit-log"},
	"connection_limit":     {"connection and rate limits", "security.md#connection-and-rate-limits"},
	"proxy_waiting":        {"a mesh call fails", "troubleshooting.md#a-mesh-call-fails"},
}

func referencePage(t *testing.T) string {
	intro, err := os.ReadFile("testdata/intro.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	page := string(intro)
	for _, k := range Kinds() {
		when := "at once"
		if k.After != AtOnce {
			when = fmt.Sprintf("after %.0f s", cmp.Or(k.After, defaultAfter).Seconds())
		}
		if k.Quiet {
			when += ", quiet"
		}
		if k.NeedsAction {
			when += ", alerts"
		}
		text := fmt.Sprintf("%s%s (%s). %s", strings.ToUpper(k.Summary[:1]), k.Summary[1:], when, k.Advice)
		text = codeWords.ReplaceAllString(text, "`$0`")
		if strings.Contains(text, " lictor ") {
			t.Errorf("the advice for %s has a command that codeWords does not match: %s", k.Code, text)
		}
		if p, ok := procedures[k.Code]; ok {
			text += fmt.Sprintf(" See [%s](../operations/%s).", p.title, p.target)
		}
		page += fmt.Sprintf("\n## %s\n\n%s\n", k.Code, text)
	}
	return page
}
