package migrate

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

func TestCheckWarnsOfUnsupportedProxySettings(t *testing.T) {
	defaults := func(text string) msgp.Marshaler {
		return &configentry.Entry{Kind: "service-defaults", Name: "web", Text: text}
	}
	sidecar := func(extensions ...catalog.EnvoyExtension) msgp.Marshaler {
		return &catalog.Instance{Kind: catalog.ConnectProxy, Node: "n1", ID: "web-proxy", Proxy: catalog.Proxy{EnvoyExtensions: extensions}}
	}
	for _, tc := range []struct {
		table string
		row   msgp.Marshaler
		want  string
	}{
		{"config-entries", defaults(`{"EnvoyExtensions":[],"RateLimits":{"InstanceLevel":{}}}`), ""},
		{"config-entries", defaults(`{"EnvoyExtensions":[{"Name":"builtin/lua"}]}`), `extensions: ["service-defaults/web"]`},
		{"config-entries", defaults(`{"RateLimits":{"InstanceLevel":{"RequestsPerSecond":5}}}`), `RateLimits: ["service-defaults/web"]`},
		{"config-entries", defaults(`{"RateLimits":{"InstanceLevel":{"Routes":[{"PathExact":"/"}]}}}`), `RateLimits: ["service-defaults/web"]`},
		{"config-entries", defaults(`{"EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"Listener":"inbound","Script":"--"}}]}`), ""},
		{"config-entries", defaults(`{"EnvoyExtensions":[{"Name":"builtin/wasm","Arguments":{"PluginConfig":{}}}]}`), `extensions: ["service-defaults/web"]`},
		{"services", sidecar(), ""},
		{"services", sidecar(catalog.EnvoyExtension{Name: "builtin/lua", Arguments: map[string]any{"Listener": "inbound", "Script": "--"}}), ""},
		{"services", sidecar(catalog.EnvoyExtension{Name: "builtin/ext-authz"}), `extensions: ["n1/web-proxy"]`},
	} {
		inv := inventoryOf(t, tableRow{tc.table, tc.row})
		var report checkReport
		report.checkProxySettings(inv.unsupported)
		got := report.Warnings
		if tc.want == "" && len(got) > 0 || tc.want != "" && (len(got) != 1 || !strings.Contains(got[0].Problem, tc.want)) {
			t.Errorf("%+v: got warnings %v, want %q", tc.row, got, tc.want)
		}
	}
}

func TestOrdinaryMeshHasNoUnsupportedProxySettings(t *testing.T) {
	archive, err := os.ReadFile("../../../../internal/test/integration/testcluster/testdata/consul-1.21-rich.snap")
	if err != nil {
		t.Fatal(err)
	}
	inv, err := readInventory(bytes.NewReader(archive))
	if err != nil || len(inv.proxyNodes) == 0 || len(inv.unsupported.extensions)+len(inv.unsupported.rateLimits) > 0 {
		t.Errorf("error %v, proxies on %v, unsupported settings %+v", err, inv.proxyNodes, inv.unsupported)
	}
}
