package catalog

import (
	"bytes"
	"reflect"
	"testing"
)

func TestProxyFieldsWaitForAllServers(t *testing.T) {
	old := Proxy{DestinationServiceName: "web", Upstreams: []Upstream{{DestinationName: "db", LocalBindPort: 1}}}
	full := old
	full.MutualTLSMode, full.AccessLogs, full.EnvoyExtensions = "strict", &AccessLogs{Enabled: true}, []EnvoyExtension{{Name: "builtin/lua"}}
	full.Upstreams = []Upstream{{DestinationName: "*", CentrallyConfigured: true}, {DestinationName: "api", CentrallyConfigured: true}, old.Upstreams[0]}
	for mixed, want := range map[bool]Proxy{false: full, true: old} {
		i := &Instance{Kind: ConnectProxy, Service: "proxy", Port: 1, Proxy: full}
		if err := i.Prepare("n"); err != nil {
			t.Fatal(err)
		}
		(&Service{PeersSupport: func(string) bool { return !mixed }}).DropUnsupported(i)
		encoded, _ := i.Proxy.MarshalMsg(nil)
		var got Proxy
		if _, err := got.UnmarshalMsg(encoded); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("mixed versions %v: got %+v, %v", mixed, got, err)
		}
		for _, field := range []string{"MutualTLSMode", "AccessLogs", "EnvoyExtensions", "CentrallyConfigured"} {
			if has := bytes.Contains(encoded, []byte(field)); has == mixed {
				t.Errorf("mixed versions %v: %s encoded = %v", mixed, field, has)
			}
		}
	}
}
