package troubleshoot

import (
	"net/http"
	"strings"
	"testing"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/problem"
)

func TestLogLinesThatNoProblemCovers(t *testing.T) {
	const log = `[{"Level": "warn", "Text": "election", "Startup": true}, {"Level": "error", "Text": "upload", "Problem": "backup_failed"},
		{"Level": "error", "Text": "ended", "Problem": "rpc_failed"}, {"Level": "error", "Text": "write: no bucket"},
		{"Level": "warn", "Text": "handler failed", "Count": 3}, {"Level": "error", "Text": "agent.server.raft: failed to heartbeat to: peer=a"}]`
	for name, c := range map[string]struct {
		response string
		found    int
		want     []string
	}{
		"no finding": {log, 0, []string{"log    ended [error, once, at ", "log    handler failed [warn, 3 times, last at ", "!election", "!upload", "!bucket", "!heartbeat"}},
		"a finding":  {log, 1, []string{"election", "handler failed", "!upload", "heartbeat"}},
		"many":       {`[{"Text": "oldest"}` + strings.Repeat(`, {"Text": "later"}`, maxLogLines) + "]", 0, []string{"later", "!oldest"}},
		"Consul":     {"", 1, []string{"!log"}},
	} {
		d, out := fixedAgent(t, http.StatusNotFound, map[string]string{"/v1/agent/problems": c.response})
		d.found, d.problems = c.found, []problem.Problem{{Code: problem.BackupFailed, Error: "no bucket"}}
		d.printLog(t.Context())
		expectTexts(t, name, out.String(), c.want...)
		if d.found != c.found {
			t.Errorf("%s: the log changed the findings", name)
		}
	}
}

func TestRemovedInstanceHasItsReason(t *testing.T) {
	event := func(kind, check, to string) string {
		return `{"Time": "2026-01-02T12:00:00Z", "Type": "` + kind + `", "Node": "n1", "ServiceName": "shop", "ServiceID": "shop-1", "CheckID": "` + check +
			`", "To": "` + to + `", "Output": "HTTP 503"}`
	}
	removed, failed := event("deregister", "", "")+","+event("deregister", "http", ""), event("transition", "http", "critical")
	for name, c := range map[string]struct {
		history string
		want    []string
	}{
		"critical":  {removed + "," + failed, []string{"shop-1 on node n1, was deregistered at 2026-01-0", `http was critical: "HTTP 503"`, "deregister_critical"}},
		"recovered": {removed + "," + event("transition", "http", "passing") + "," + failed, []string{"was deregistered", "!critical"}},
		"earlier":   {removed + "," + event("register", "", "") + "," + failed, []string{"was deregistered", "!critical"}},
		"never":     {"", []string{"services register -name=shop", "!deregistered"}},
	} {
		d, out := fixedAgent(t, http.StatusNotFound, map[string]string{"/v1/catalog/services": "{}", "/v1/health/history": "[" + c.history + "]"})
		if err := d.unregistered(t.Context(), apiclient.Self{}, "shop"); err != nil {
			t.Fatal(err)
		}
		expectTexts(t, name, out.String(), c.want...)
	}
}

func TestIDsStayTextInFindingsAndAdvice(t *testing.T) {
	const id = "a'$(b)\x1b\nforged"
	for _, c := range []apiclient.Check{
		{CheckID: "_service_maintenance:" + id, ServiceID: id},
		{CheckID: id, Type: "ttl"},
		{CheckID: id},
		{CheckID: id, Output: "unusual"},
	} {
		d, out := fixedAgent(t, http.StatusNotFound, nil)
		d.reportCheck(apiclient.Self{}, c, "")
		_, fix, _ := strings.Cut(out.String(), "\n")
		expectTexts(t, c.CheckID, out.String(), "!\x1b", "!\nforged", "!  forged")
		expectTexts(t, c.CheckID, fix, "!=a'", "! a'", "!/a'", `!"a'$`)
	}
}
