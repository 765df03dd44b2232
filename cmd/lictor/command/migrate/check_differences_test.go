package migrate

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

type tableRow struct {
	table string
	row   msgp.Marshaler
}

func inventoryOf(t *testing.T, rows ...tableRow) *inventory {
	t.Helper()
	content := msgp.AppendInt(msgp.AppendString(nil, "lictor-state"), 1)
	for _, r := range rows {
		var err error
		if content, err = r.row.MarshalMsg(msgp.AppendString(content, r.table)); err != nil {
			t.Fatal(err)
		}
	}
	inv := newInventory()
	if err := inv.readState(bytes.NewReader(msgp.AppendString(content, ""))); err != nil {
		t.Fatal(err)
	}
	return inv
}

func TestCheckNamesDeliberateDifferences(t *testing.T) {
	check := func(id string, after time.Duration) tableRow {
		c := &catalog.Check{Node: "n1", CheckID: id, ServiceID: "web"}
		c.Definition.DeregisterCriticalServiceAfter = catalog.Duration(after)
		return tableRow{"checks", c}
	}
	global := func(protocol string) tableRow {
		return tableRow{"config-entries", &configentry.Entry{Kind: "proxy-defaults", Name: "global", Text: `{"Config":{"protocol":"` + protocol + `"}}`}}
	}
	defaults := func(name, text string) tableRow {
		return tableRow{"config-entries", &configentry.Entry{Kind: "service-defaults", Name: name, Text: text}}
	}
	for i, tc := range []struct {
		rows []tableRow
		want string
	}{
		{[]tableRow{check("never", 0), check("slow", time.Minute), check("_node_maintenance", 0)}, ""},
		{[]tableRow{check("fast", 59*time.Second)}, `below one minute: ["n1/fast"]`},
		{[]tableRow{check("_service_maintenance:web", 0)}, `replace-existing-checks: ["n1/web"]`},
		{[]tableRow{defaults("web", `{}`)}, ""},
		{[]tableRow{global("tcp"), defaults("web", `{}`)}, ""},
		{[]tableRow{defaults("db", `{"Protocol":"tcp"}`), defaults("web", `{}`), global("http")}, `inherit "http" from proxy-defaults in Lictor: ["web"]`},
	} {
		var report checkReport
		report.checkDifferences(inventoryOf(t, tc.rows...).differences)
		if got := report.Warnings; len(got) != min(len(tc.want), 1) || !strings.Contains(fmt.Sprint(got), tc.want) {
			t.Errorf("case %d: got warnings %v, want %q", i, got, tc.want)
		}
	}
}

func TestCheckFindsFastDeregistrationOnTheAgent(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"checks/a":       `{"Check":{"CheckID":"api"},"ChkType":{"DeregisterCriticalServiceAfter":10000000000}}`,
		"checks/b":       `{"Check":{"CheckID":"slow"},"ChkType":{"DeregisterCriticalServiceAfter":60000000000}}`,
		"checks/c":       `{"Check":{"CheckID":"_node_maintenance"},"ChkType":null}`,
		"minimum.hcl":    `check_deregister_interval_min = "1m"`,
		"checks/state/a": `{}`,
		"consul.hcl": fmt.Sprintf(`data_dir = %q bind_addr = "127.0.0.1"
			check { name = "own" service_id = "web" ttl = "1m" deregister_critical_service_after = "5s" }
			service { name = "web" port = 80 check { ttl = "1m" deregister_critical_service_after = "30s" }
				connect { sidecar_service { check { ttl = "1m" deregister_critical_service_after = "30s" } } } }
			service { name = "db" check { ttl = "1m" deregister_critical_service_after = "90s" } }`, dir),
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var report checkReport
	report.checkConfig([]string{filepath.Join(dir, "consul.hcl")})
	for _, want := range []string{`minute: ["own" "service:web" "service:web-sidecar-proxy"]`, `minute: ["api"]`, "check_deregister_interval_min"} {
		if !strings.Contains(fmt.Sprint(report.Warnings), want) {
			t.Errorf("want %s in %v", want, report)
		}
	}
	report = checkReport{}
	report.checkConfig([]string{filepath.Join(dir, "consul.hcl"), filepath.Join(dir, "minimum.hcl")})
	if strings.Contains(fmt.Sprint(report), "deregister") {
		t.Errorf("the remedy did not end the warning: %v", report)
	}
}
