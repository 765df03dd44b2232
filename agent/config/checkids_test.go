package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEveryConfiguredCheckRuns(t *testing.T) {
	expand := strings.NewReplacer(
		"$1", `{ tcp = "h:1" interval = "1s" }`, "$2", `{ tcp = "h:2" interval = "1s" }`, "$3", `{ tcp = "h:3" interval = "1s" }`,
		"%1", `tcp = "h:1" interval = "1s"`, "%2", `tcp = "h:2" interval = "1s"`, "%3", `tcp = "h:3" interval = "1s"`).Replace
	const a, b = `service { name = "a" check { id = "up" %1 } } `, `service { name = "b" check { id = "up" %2 } } `
	for _, row := range []struct {
		text, want string // want has ID=PORT for each check
		revived    int
	}{
		{`service { name = "w" check $1 check $2 }`, "service:w:1=1 service:w=2", 1},
		{`service { check = [$1, $2] name = "w" }`, "service:w:1=1 service:w=2", 1},
		{`{"service": {"name": "w", "check": {"tcp": "h:1", "interval": "1s"}, "Check": {"tcp": "h:2", "interval": "1s"}}}`, "service:w:1=1 service:w=2", 1},
		{`service { name = "w" check $1 check $2 checks $3 }`, "service:w:1=3 service:w:2=2 service:w:3=1", 1},
		{`service { name = "w" check $2 checks $3 }`, "service:w:1=3 service:w:2=2", 0},
		{`service { name = "w" check {} check $1 check { http = "" } }`, "service:w=1", 0},
		{`service { name = "w" check { id = "up" %1 } check { id = "up" %2 } }`, "service:w:1=1 up=2", 1},
		{`service { connect { sidecar_service { check $1 check $2 } } name = "w" }`, "service:w-sidecar-proxy:1=1 service:w-sidecar-proxy=2", 1},
		{a + b, "up:a=1 up=2", 1},
		{a + `service { name = "b" check { id = "UP" %2 } }`, "up:a=1 UP=2", 1},
		{`service { name = "a" checks { id = "up" %1 } checks { id = "Up" %2 } checks { id = "UP" %3 } }`, "up:a=1 Up:a:a=2 UP=3", 2},
		{a + b + `service { name = "a" }`, "up=2", 0},
		{a + `service { name = "b" connect { sidecar_service { check { id = "up" %2 } } } }`, "up:a=1 up=2", 1},
		{a + b + `check { name = "up:a" service_id = "a" %3 }`, "up:a:a=1 up=2 up:a=3", 1},
		{a + `check { name = "up" %2 }`, "up:a=1 up=2", 1},
		{`check { name = "up" service_id = "a" %1 } check { name = "up" service_id = "b" %2 }`, "up:a=1 up=2", 1},
		{`check { name = "up" %1 } check { name = "up" service_id = "b" %2 }`, "up:node=1 up=2", 1},
		{`check { name = "up" %1 } check { name = "up" %2 }`, "up=2", 0},
		{`service { name = "a" check $1 } check { name = "service:a" service_id = "b" %2 }`, "service:a:a=1 service:a=2", 1},
	} {
		checks := mustLoad(t, Options{Dev: true, Paths: []string{write(t, map[string]string{"s.hcl": expand(row.text)})}}).Config.Checks
		var got []string
		for _, d := range checks.definedChecks() {
			got = append(got, d.id+"="+strings.TrimPrefix(d.definition.TCP, "h:"))
		}
		if !slices.Equal(got, strings.Fields(row.want)) || len(checks.Revived) != row.revived {
			t.Errorf("%s: got %q with %q revived, want %s with %d", row.text, got, checks.Revived, row.want, row.revived)
		}
	}
}

func TestRenamedTTLCheckFollowsItsID(t *testing.T) {
	const text = `service { name = "a" check { id = "up" ttl = "1s" } } service { name = "b" check { id = "up" ttl = "1s" } }`
	checks := mustLoad(t, Options{Dev: true, Fragments: []string{text}}).Config.Checks
	if id := checks.Services[0].Checks[0].ID; id != "up:a" || len(checks.Follows) != 1 || checks.Follows[id] != "up" {
		t.Errorf("the first check has the ID %q, and the followers are %v", id, checks.Follows)
	}
}

func TestSlowStartIsNotDeregisteredByDefault(t *testing.T) {
	checkEqual(t, "check_deregister_interval_min", mustLoad(t, Options{Dev: true}).Config.Internal.DeregisterMin, time.Minute)
}

// The leader would reset such a check to passing every minute, and removing it would end every session on the node.
func TestIDOfTheNodesCheckIsRefused(t *testing.T) {
	for text, key := range map[string]string{
		`check { id = "serfHealth" ttl = "1s" }`:                                                        "checks[0]",
		`check { name = "SerfHealth" ttl = "1s" }`:                                                      "checks[0]",
		`service { name = "a" check { id = "serfHealth" ttl = "1s" } }`:                                 "services[0]",
		`service { name = "a" connect { sidecar_service { check { id = "serfhealth" ttl = "1s" } } } }`: "sidecar_service",
	} {
		_, err := loadText(t, "a.hcl", text+` data_dir = "/x"`)
		if err == nil || !strings.Contains(err.Error(), key) || !strings.Contains(err.Error(), "use another ID") {
			t.Errorf("%s: the error is %v", text, err)
		}
	}
	mustLoad(t, Options{Dev: true, Fragments: []string{`check { id = "up" name = "serfHealth" ttl = "1s" } service { name = "serfHealth" check { ttl = "1s" } }`}})
}
