package migrate

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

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
	check := func(id string) tableRow {
		return tableRow{"checks", &catalog.Check{Node: "n1", CheckID: id, ServiceID: "web"}}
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
		{[]tableRow{check("web"), check("_node_maintenance")}, ""},
		{[]tableRow{check("_service_maintenance:web")}, `replace-existing-checks: ["n1/web"]`},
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
