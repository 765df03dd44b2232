package main

import (
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
)

func TestMigrateCheckOfConsul2(t *testing.T) {
	type fields = map[string]any
	gateway := func(name string, value any) fields { return fields{"Kind": "api-gateway", "Name": "edge", name: value} }
	file := consulConfigFile(t, "")
	for _, tc := range []struct {
		kind consulsnap.Kind
		row  fields
		code int
		want string
	}{
		{consulsnap.FeatureGates, fields{"Policy": fields{"CreateIndex": 5}}, 0, "Blockers: 0."},
		{consulsnap.ConfigEntry, gateway("Defaults", fields{"MaxConnections": 5}), 0, `WARNING The trial import changed config entry "api-gateway/edge"`},
		{consulsnap.ConfigEntry, gateway("TLS", fields{"Enabled": true}), 2,
			`BLOCKER The trial import changed the TLS, routing or authorization of config entry "api-gateway/edge": dropped the unknown field "TLS"`},
	} {
		content, err := msgp.AppendIntf(append([]byte("\x81\xa9LastIndex\x01"), byte(tc.kind)), tc.row)
		if err != nil {
			t.Fatal(err)
		}
		var archive strings.Builder
		meta := snapshot.Meta{Version: 1, Index: 1, Size: int64(len(content))}
		if err := snapshot.Write(&archive, meta, meta.Size, strings.NewReader(string(content))); err != nil {
			t.Fatal(err)
		}
		address := fakeConsulAPI(t, "", map[string]any{
			"agent/self": `{}`, "agent/members": `[{"Name":"a","Status":1,"Tags":{"build":"2.1.1:","acls":"1"}}]`, "snapshot": archive.String(),
			"operator/autopilot/health": `{"Healthy":true}`, "catalog/datacenters": `["dc1"]`, "connect/ca/configuration": `{"Provider":"consul"}`,
		})
		if code, out, stderr := invoke("migrate", "check", "-http-addr="+address, "-config-file="+file); code != tc.code || !strings.Contains(out, tc.want) {
			t.Errorf("%v: exit code %d\n%s%s", tc.row, code, out, stderr)
		}
	}
}
