package consulexport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/tinylib/msgp/msgp"

	"lictor/catalog"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/schema"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/replication"
	"lictor/kv/revision"
)

const testIndex = 1000

var recordings = []string{"testdata/consul-1.21.snap", "testdata/consul-1.21-rich.snap"}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type tableRow struct {
	table string
	row   msgp.Marshaler
}

// stateOf returns a Lictor state file.
func stateOf(rows ...tableRow) []byte {
	out := msgp.AppendUint(msgp.AppendString(nil, "lictor-state"), 1)
	for _, r := range rows {
		out = must(r.row.MarshalMsg(msgp.AppendString(out, r.table)))
	}
	return msgp.AppendString(out, "")
}

func archiveOf(content []byte) []byte {
	var out bytes.Buffer
	meta := snapshot.Meta{ID: "test", Size: int64(len(content)), Index: testIndex, Term: 2, Version: 1}
	return must(&out, snapshot.Write(&out, meta, meta.Size, bytes.NewReader(content))).Bytes()
}

func stateIn(archive []byte) (content []byte) {
	must(snapshot.Read(bytes.NewReader(archive), func(r io.Reader) (err error) { content, err = io.ReadAll(r); return err }))
	return content
}

// export converts a Lictor state file to a Consul state file.
func export(t *testing.T, lictor []byte) (consul []byte, omitted map[string]int) {
	t.Helper()
	e := must(Convert(bytes.NewReader(archiveOf(lictor)), t.TempDir()))
	defer e.Close()
	var out bytes.Buffer
	if err := e.WriteArchive(&out); err != nil {
		t.Fatal(err)
	}
	return stateIn(out.Bytes()), e.Omitted
}

// importState converts a Consul state file to a Lictor state file.
func importState(consul []byte) []byte {
	var out bytes.Buffer
	must(state.Builder{Tables: schema.Tables(), Index: testIndex}.Build(&out, func(tx *state.Tx) error {
		_, err := schema.New(nil).Import(tx, must(state.Open(schema.Tables()...)).Read(), must(consulsnap.NewReader(bytes.NewReader(consul))))
		return err
	}))
	return out.Bytes()
}

func unpack(b []byte) any {
	v, _, err := msgp.ReadIntfBytes(b)
	return must(v, err)
}

// rowsOf decodes a Consul state file without the importer's conversions. It groups rows by row kind or config entry kind.
func rowsOf(consul []byte) map[string][]any {
	rows := map[string][]any{}
	for in := must(consulsnap.NewReader(bytes.NewReader(consul))); ; {
		row, err := in.Next()
		if errors.Is(err, io.EOF) {
			return rows
		}
		kind, v := must(row, err).Kind.String(), unpack(row.Raw)
		if row.Kind == consulsnap.ConfigEntry {
			packed := []byte(v.(string))
			if kind = unpack(packed).(string); kind == configentry.BoundAPIGateway {
				continue
			}
			if v = unpack(must(msgp.Skip(packed))).(fields)["Entry"]; kind == configentry.ProxyDefaults {
				v = unpack([]byte(v.(string)))
			}
		}
		rows[kind] = append(rows[kind], v)
	}
}

// withoutZeros removes zero fields and the named ones at every depth.
func withoutZeros(v any, names ...string) any {
	switch v := v.(type) {
	case fields:
		for _, name := range names {
			delete(v, name)
		}
		for key := range v {
			if v[key] = withoutZeros(v[key], names...); v[key] == nil {
				delete(v, key)
			}
		}
		if len(v) == 0 {
			return nil
		}
	case []any:
		for i := range v {
			v[i] = withoutZeros(v[i], names...)
		}
		if len(v) == 0 {
			return nil
		}
	default:
		if v == "" || v == false || v == int64(0) {
			return nil
		}
	}
	return v
}

func TestExportOfAnImportEqualsTheRecording(t *testing.T) {
	regenerated := map[string][]string{
		"ACLPolicy":              {"Rules"}, // of built-in policies
		"ConnectCA":              {"RotatedOutAt"},
		"ConnectCAProviderState": {"CreateIndex", "ModifyIndex"},
		"ServiceVirtualIP":       {"CreateIndex", "ModifyIndex"},
	}
	anyOrder := cmpopts.SortSlices(func(a, b any) bool { return fmt.Sprint(a) < fmt.Sprint(b) })
	sameInstant := cmp.Comparer(func(a, b string) bool {
		var x, y time.Time
		return a == b || x.UnmarshalBinary([]byte(a)) == nil && y.UnmarshalBinary([]byte(b)) == nil && x.Equal(y)
	})
	for _, file := range recordings {
		recorded := stateIn(must(os.ReadFile(file)))
		exported, omitted := export(t, importState(recorded))
		if len(omitted) > 0 {
			t.Errorf("%s: omitted %v", file, omitted)
		}
		got := rowsOf(exported)
		for kind, want := range rowsOf(recorded) {
			if slices.Contains([]string{"Index", "ChunkingState", "FederationState", "SystemMetadata"}, kind) {
				continue
			}
			ignored := append(regenerated[kind], "Hash")
			if diff := cmp.Diff(withoutZeros(want, ignored...), withoutZeros(got[kind], ignored...), anyOrder, sameInstant); diff != "" {
				t.Errorf("%s: %s (-recorded +exported):\n%s", file, kind, diff)
			}
		}
	}
}

func TestRoundTripThroughTheImporter(t *testing.T) {
	tables := func(lictor []byte) (s source, kvRows string) {
		var out strings.Builder
		if err := s.read(bytes.NewReader(lictor), newEncoder(&out, map[string]int{})); err != nil {
			t.Fatal(err)
		}
		s.entries = slices.DeleteFunc(s.entries, func(e *configentry.Entry) bool { return e.Kind == configentry.BoundAPIGateway })
		return s, out.String()
	}
	for _, file := range recordings {
		before := importState(stateIn(must(os.ReadFile(file))))
		exported, _ := export(t, before)
		want, wantKV := tables(before)
		for _, token := range want.tokens {
			token.TemplatedPolicies = WithTemplateVariables(token.TemplatedPolicies)
		}
		got, gotKV := tables(importState(exported))
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(source{}), cmpopts.IgnoreUnexported(configentry.Entry{})) + cmp.Diff(wantKV, gotKV); diff != "" {
			t.Errorf("%s (-before +after):\n%s", file, diff)
		}
	}
}

func TestEveryTableHasAHandler(t *testing.T) {
	handlers := new(source).handlers(nil)
	for _, table := range schema.Tables() {
		if handlers[table.Name()] == nil {
			t.Errorf("table %s has no handler: export it, or report it as omitted", table.Name())
		}
	}
}

func TestLictorOnlyDataIsReported(t *testing.T) {
	exported, omitted := export(t, stateOf(
		tableRow{"kvs", &kv.Entry{Key: "k", TTL: "1h"}},
		tableRow{"kv-history", &revision.Revision{}},
		tableRow{"kv-history-settings", &revision.Setting{}},
		tableRow{"kv-replication", &replication.Progress{}},
		tableRow{"nodes", &catalog.Node{Node: "n"}},
		tableRow{"services", &catalog.Instance{Node: "n", ID: "b", Meta: map[string]string{catalog.LeaderTaskMeta: "backup"}}},
		tableRow{"checks", &catalog.Check{Node: "n", CheckID: "c", ServiceID: "b"}},
		tableRow{"acl-auth-methods", &aclstore.AuthMethod{Name: "SSO", Type: "oidc"}},
		tableRow{"acl-binding-rules", &aclstore.BindingRule{AuthMethod: "sso"}},
		tableRow{"peerings", &peering.Peering{}}, tableRow{"peering-secrets", &peering.Secrets{}}, tableRow{"peer-services", &catalog.Entry{}},
	))
	want := map[string]int{
		"KV TTLs (the keys are exported and no longer expire)": 1, "KV replication checkpoints": 1, "Status services of scheduled backups": 1,
		"OIDC auth methods (their tokens are exported)": 1, "Binding rules of OIDC auth methods": 1, "KV history revisions": 1, "KV history settings": 1,
		"Cluster peerings": 1, "Service instances imported from peers": 1,
	}
	if diff := cmp.Diff(want, omitted); diff != "" {
		t.Error(diff)
	}
	rows := rowsOf(exported)
	delete(rows, "Index")
	delete(rows, "SystemMetadata")
	if diff := cmp.Diff(map[string][]any{"KVS": {fields{"Key": "k"}}, "Register": {fields{"Node": "n", "NodeMeta": nil}}}, rows); diff != "" {
		t.Error(diff)
	}
}

func TestACLsStayBootstrapped(t *testing.T) {
	exported, _ := export(t, stateOf(tableRow{"acl-begun", &aclstore.BootstrapState{Index: 6}}))
	want := fields{"Key": "acl-token-bootstrap", "Value": int64(6)}
	if rows := rowsOf(exported)["Index"]; !slices.ContainsFunc(rows, func(row any) bool { return cmp.Equal(row, want) }) {
		t.Errorf("no bootstrap index in %v", rows)
	}
}

// The stored key type may differ from that of the root. Consul must still find the active root's key.
func TestCAConfigMatchesTheActiveRoot(t *testing.T) {
	generated := must(ca.Generate("11111111-2222-3333-4444-555555555555", time.Now()))
	exported, _ := export(t, stateOf(tableRow{"connect-ca-roots", &generated.Root}, tableRow{"connect-ca-authority", &generated.Authority},
		tableRow{"connect-ca-settings", &ca.Settings{Written: `{"private_key_type":"rsa","leaf_cert_ttl":"2h"}`}}))
	rows := rowsOf(exported)
	want := fields{"PrivateKeyType": "ec", "PrivateKeyBits": 256.0, "LeafCertTTL": "2h"}
	if diff := cmp.Diff(want, rows["ConnectCAConfig"][0].(fields)["Config"]); diff != "" {
		t.Error(diff)
	}
	recorded := rowsOf(stateIn(must(os.ReadFile(recordings[0]))))["ConnectCAProviderState"][0].(fields)
	if got := rows["ConnectCAProviderState"][0].(fields); got["ID"] != recorded["ID"] || got["PrivateKey"] != generated.Authority.PrivateKey {
		t.Errorf("provider state = %v, want the generated key under ID %s", got, recorded["ID"])
	}
}

func TestConsulSnapshotIsPassedThrough(t *testing.T) {
	want := stateIn(must(os.ReadFile(recordings[0])))
	if got, omitted := export(t, want); !bytes.Equal(got, want) || len(omitted) > 0 {
		t.Errorf("got %d bytes without %v, want the same %d bytes", len(got), omitted, len(want))
	}
}

func TestBadInputIsRefused(t *testing.T) {
	whole := archiveOf(stateOf())
	for want, archive := range map[string][]byte{
		"unexpected EOF":      whole[:len(whole)-4],
		`unknown table "new"`: archiveOf(stateOf(tableRow{"new", &kv.Entry{}})),
		"no active root":      archiveOf(stateOf(tableRow{"connect-ca-authority", &ca.Authority{}})),
		"mesh/mesh":           archiveOf(stateOf(tableRow{"config-entries", &configentry.Entry{Kind: "mesh", Name: "mesh", Text: "{"}})),
	} {
		if _, err := Convert(bytes.NewReader(archive), t.TempDir()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %s", err, want)
		}
	}
}

func TestTerminatingGatewayIsExportedWithLinkedAddresses(t *testing.T) {
	exported, _ := export(t, stateOf(
		tableRow{"nodes", &catalog.Node{Node: "n"}},
		tableRow{"services", &catalog.Instance{Node: "n", ID: "out", Service: "out", Kind: catalog.TerminatingGateway,
			TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.1"}, "consul-virtual:unlinked": {Address: "240.0.0.9"}}}},
		tableRow{"virtual-ips", &catalog.VirtualIP{Service: "db", Number: 2}},
		tableRow{"config-entries", &configentry.Entry{Kind: configentry.TerminatingGateway, Name: "out", Text: `{"Services":[{"Name":"db"},{"Name":"*"}]}`}},
	))
	want := fields{"wan": fields{"Address": "192.0.2.1"}, "consul-virtual:db": fields{"Address": "240.0.0.2"}}
	if diff := cmp.Diff(want, rowsOf(exported)["Register"][1].(fields)["Service"].(fields)["TaggedAddresses"]); diff != "" {
		t.Error(diff)
	}
}

// Lictor 0.2.0 stored opaque configuration as deep as encoding/json decodes it.
func TestDeeplyNestedDataSurvivesExportAndImport(t *testing.T) {
	for _, depth := range []int{100, 9990} {
		nested := strings.Repeat(`{"a":[`, depth/2) + `"leaf"` + strings.Repeat("]}", depth/2)
		sidecar := &catalog.Instance{Node: "n", ID: "p", Service: "p", Kind: catalog.ConnectProxy}
		if err := json.Unmarshal([]byte(`{"DestinationServiceName":"web","Config":`+nested+`}`), &sidecar.Proxy); err != nil {
			t.Fatal(err)
		}
		exported, _ := export(t, stateOf(
			tableRow{"nodes", &catalog.Node{Node: "n"}},
			tableRow{"services", sidecar},
			tableRow{"config-entries", &configentry.Entry{Kind: configentry.ProxyDefaults, Name: "global", Text: `{"Config":` + nested + `}`}},
		))
		var s source
		if err := s.read(bytes.NewReader(importState(exported)), newEncoder(io.Discard, map[string]int{})); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(s.entries[0].Text, nested) || !bytes.Contains(must(json.Marshal(s.services[0].Proxy)), []byte(nested)) {
			t.Errorf("depth %d: the configuration changed", depth)
		}
	}
}
