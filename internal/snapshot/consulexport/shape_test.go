package consulexport

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/session"
	"lictor/kv"
	"lictor/raftstore/autopilot"
)

// fill sets every field. Signed numbers are negative, which Consul cannot decode into an unsigned field.
func fill(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1e9, 0)))
	case v.Type() == reflect.TypeFor[aclstore.Document]():
		v.SetBytes([]byte(`{"x":1}`))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case kind == reflect.Map:
		item := reflect.New(v.Type().Elem()).Elem()
		fill(item)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("x"), item)
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt(), v.CanFloat():
		v.Set(reflect.ValueOf(-1).Convert(v.Type()))
	case v.CanUint():
		v.SetUint(1)
	default:
		v.Set(reflect.ValueOf("x").Convert(v.Type()))
	}
}

// fullState has a row of every exported table and config entry kind, with every field set.
func fullState() []byte {
	rows := []tableRow{
		{"kvs", &kv.Entry{}}, {"tombstones", &kv.Tombstone{}}, {"sessions", &session.Session{}},
		{"nodes", &catalog.Node{}}, {"services", &catalog.Instance{}}, {"checks", &catalog.Check{}},
		{"virtual-ips", &catalog.VirtualIP{}}, {"free-virtual-ips", &catalog.FreeVirtualIP{}}, {"coordinates", &coordinate.Entry{}},
		{"prepared-queries", &preparedquery.Query{}}, {"autopilot-config", &autopilot.Config{}},
		{"acl-tokens", &aclstore.Token{}}, {"acl-policies", &aclstore.Policy{}}, {"acl-roles", &aclstore.Role{}},
		{"acl-auth-methods", &aclstore.AuthMethod{}}, {"acl-binding-rules", &aclstore.BindingRule{}}, {"acl-begun", &aclstore.BootstrapState{}},
		{"connect-ca-roots", &ca.Root{}}, {"connect-ca-authority", &ca.Authority{}}, {"connect-ca-settings", &ca.Settings{}},
		{"federation-states", &federationstate.State{}},
	}
	for _, r := range rows {
		fill(reflect.ValueOf(r.row).Elem())
		if v, ok := r.row.(*catalog.VirtualIP); ok {
			v.Peer = "" // or it is not exported
		}
	}
	for _, kind := range configentry.Kinds() {
		entry := &configentry.Entry{Kind: kind, Name: "x", Text: "{}"}
		content := must(entry.Content())
		fill(reflect.ValueOf(content).Elem())
		entry.Text = string(must(json.Marshal(content)))
		rows = append(rows, tableRow{"config-entries", entry})
	}
	return stateOf(append(rows, tableRow{"connect-ca-roots", &ca.Root{ID: "inactive"}})...)
}

// userKeys reports whether the map at a path has keys that users choose.
func userKeys(at string) bool {
	return strings.HasSuffix(at, "Meta") || at == "service-resolver/Failover" || at == "ConnectCAConfig/State" ||
		slices.Contains([]string{"TaggedAddresses", "Subsets", "Header", "Add", "Set"}, path.Base(at)) && !strings.HasPrefix(at, "jwt-provider")
}

// A shape maps the path of each value to its wire type, or to "" if it is always nil. List items and user keys are "*".
type shape map[string]string

func (s shape) add(at string, v any) {
	switch v := v.(type) {
	case nil:
		s[at] += ""
	case fields:
		s[at] = "map"
		if name := path.Base(at); name == "Config" || name == "Arguments" {
			return // These hold any value.
		}
		for key, item := range v {
			if userKeys(at) {
				key = "*"
			}
			s.add(at+"/"+key, item)
		}
	case []any:
		s[at] = "list"
		for _, item := range v {
			s.add(at+"/*", item)
		}
	case string:
		if s[at] = "string"; new(time.Time).UnmarshalBinary([]byte(v)) == nil {
			s[at] = "time"
		}
	case int64, uint64:
		if s[at] = "int"; fmt.Sprint(v)[0] == '-' {
			s[at] = "signed int"
		}
	default:
		s[at] = fmt.Sprintf("%T", v)
	}
}

func (s shape) addRows(consul []byte) {
	for kind, rows := range rowsOf(consul) {
		for _, row := range rows {
			s.add(kind, row)
		}
	}
}

// apiShape describes the types of Consul's API client, for structs that the recordings have only as nil or not at all.
func apiShape() shape {
	types := map[string]any{
		"Register/Locality": &api.Locality{}, "Register/Service/Locality": &api.Locality{},
		"Register/Service/Proxy": &api.AgentServiceConnectProxyConfig{}, "Register/Check": &api.HealthCheck{},
		"Register/Check/Definition/ScriptArgs": &new(api.AgentServiceCheck).Args,
		"ServiceVirtualIP/ManualIPs":           &new(api.AssignServiceManualVIPsRequest).ManualVIPs,
		"Session":                              &api.SessionEntry{}, "PreparedQuery": &api.PreparedQueryDefinition{},
		"ACLToken": &api.ACLToken{}, "ACLRole": &api.ACLRole{}, "ConnectCAConfig": &api.CAConfig{},
	}
	s := shape{"ACLRole/TemplatedPolicies/*/TemplateID": "string"} // as recorded for tokens
	for _, kind := range configentry.Kinds() {
		if kind != configentry.BoundAPIGateway {
			types[kind] = must(api.MakeConfigEntry(kind, "x"))
			s[kind+"/Hash"] = "int" // as in every recorded kind
		}
	}
	e := newEncoder(nil, nil)
	for at, v := range types {
		fill(reflect.ValueOf(v).Elem())
		s.add(at, unpack(e.pack(e.value(reflect.ValueOf(v)))))
	}
	return s
}

func TestEveryFieldHasConsulsNameAndType(t *testing.T) {
	recorded, exported, client := shape{}, shape{}, apiShape()
	for _, file := range recordings {
		recorded.addRows(stateIn(must(os.ReadFile(file))))
	}
	consul, _ := export(t, fullState())
	exported.addRows(consul)
	for at := range recorded {
		if !strings.Contains(at, "/") && exported[at] == "" && at != "ChunkingState" {
			t.Errorf("no row of kind %s is exported", at)
		}
	}
	// The recorded federation states have no gateways. Those consist of the catalog's structs.
	const gateway = "FederationState/State/MeshGateways"
	maps.Copy(recorded, shape{gateway: "list", gateway + "/*": "map", gateway + "/*/Checks": "list"})
	inCatalog := strings.NewReplacer(gateway+"/*/Node/Meta", "Register/NodeMeta", gateway+"/*/Node", "Register",
		gateway+"/*/Service", "Register/Service", gateway+"/*/Checks/*", "Register/Check")
	for at, got := range exported {
		at = inCatalog.Replace(at)
		want, named := recorded[at]
		if !named && recorded[path.Dir(at)] == "map" && path.Base(at) != "*" {
			t.Errorf("%s: the recorded struct has no such field", at)
			continue
		}
		if want == "" {
			want = client[at]
		}
		if got == "signed int" && client[at] == "int" {
			t.Errorf("%s: can be negative, but is unsigned in Consul", at)
		}
		if want == "" || strings.TrimPrefix(got, "signed ") != strings.TrimPrefix(want, "signed ") {
			t.Errorf("%s: type %q, want %q", at, got, want)
		}
	}
}
