package consulrpc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/consulwire"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulexport"
)

// expandMeshReply unpacks nested packed values, sorts upstreams and drops what the replay does not reproduce.
func expandMeshReply(v any) any {
	switch v := v.(type) {
	case string:
		if strings.Contains(v, "Index") {
			return expandMeshReply(Unpack(v))
		}
	case []any:
		for i := range v {
			v[i] = expandMeshReply(v[i])
		}
	case Map:
		delete(v, "Conditions") // Lictor does not compute the status of API gateways and routes
		if meta, _ := v["LegacyMeta"].(Map); len(meta) == 0 {
			delete(v, "LegacyMeta")
		}
		upstreams, _ := v["UpstreamConfigs"].([]any)
		slices.SortFunc(upstreams, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		for key := range v {
			v[key] = expandMeshReply(v[key])
		}
	}
	return v
}

var meshTrustDomain = regexp.MustCompile(`[0-9a-f-]{36}\.consul`)

func startMesh(t *testing.T, hcl ...string) (s *Server, trustDomain string) {
	s = Start(t, hcl...)
	Eventually(t, "the CA is initialized", func() bool {
		_, roots := s.TryHTTP(ManagementToken, "GET", "/v1/connect/ca/roots", "")
		trustDomain = meshTrustDomain.FindString(roots)
		return trustDomain != ""
	})
	return s, trustDomain
}

func TestMeshRecordings(t *testing.T) {
	for setup, hcl := range map[string][]string{"open": nil, "acl": {ACLs}} {
		t.Run(setup, func(t *testing.T) {
			s, trustDomain := startMesh(t, hcl...)
			for _, name := range []string{"web", "db", "dest-name", "native"} { // in the order of their virtual IPs
				s.HTTP("PUT", "/v1/catalog/register", `{"Node":"n","Address":"127.0.0.2","Service":{"Service":"`+name+`","Port":1,"Connect":{"Native":true}}}`)
			}
			s.HTTP("PUT", "/v1/config", `{"Kind":"service-defaults","Name":"db","Protocol":"tcp"}`)
			ids := map[string]string{} // recorded intention IDs to ours
			for n, r := range Load(t, "mesh") {
				if r.Setup != setup {
					continue
				}
				r.ReplyRaw = meshTrustDomain.ReplaceAll(r.ReplyRaw, []byte(trustDomain))
				for recorded, ours := range ids {
					r.RequestRaw = bytes.ReplaceAll(r.RequestRaw, []byte(recorded), []byte(ours))
					r.ReplyRaw = bytes.ReplaceAll(r.ReplyRaw, []byte(recorded), []byte(ours))
				}
				got, err := s.CallRaw(r.RequestRaw)
				want, wantErr := r.Reply()
				if !strings.HasPrefix(fmt.Sprint(err), fmt.Sprint(wantErr)) {
					t.Errorf("%d %s: got error %v, want %v", n, r.Method, err, wantErr)
				} else if args, _ := r.Args().(Map); args["Op"] == "create" && err == nil {
					ids[want.(string)] = got.(string)
				} else if diff := Diff(expandMeshReply(got), expandMeshReply(want), "Hash", "CreatedAt", "UpdatedAt", "LegacyCreateTime", "LegacyUpdateTime"); diff != "" {
					t.Errorf("%d %s:\n%s", n, r.Method, diff)
				}
			}
		})
	}
}

// meshValue returns the value at a path of map keys and list indexes as JSON.
func meshValue(v any, path ...any) string {
	v = expandMeshReply(v)
	for _, step := range path {
		if i, ok := step.(int); ok {
			v = v.([]any)[i]
		} else {
			v = v.(Map)[step.(string)]
		}
	}
	text, _ := json.Marshal(v)
	return string(text)
}

func packConfigEntry(t *testing.T, kind, op string, entry any) []byte {
	packed, err := consulwire.Encode(kind, Map{"Op": op, "Entry": entry})
	must(t, err)
	return packed
}

// These kinds and fields were not recorded.
func TestMeshEntriesRoundTrip(t *testing.T) {
	s := Start(t)
	for kind, entry := range map[string]Map{
		"tcp-route":               {"Parents": []any{Map{"Kind": "api-gateway", "Name": "gw"}}, "Services": []any{Map{"Name": "db"}}},
		"file-system-certificate": {"Certificate": "cert.pem", "PrivateKey": "key.pem"},
		"service-defaults": {"UpstreamConfig": Map{"Defaults": Map{
			"PassiveHealthCheck": Map{"Interval": int64(5e9), "BaseEjectionTime": int64(6e9)}}}},
		"jwt-provider": {"ClockSkewSeconds": int64(5), "JSONWebKeySet": Map{"Remote": Map{"URI": "https://idp.invalid/keys", "CacheDuration": int64(7e9),
			"JWKSCluster": Map{"TLSCertificates": Map{"TrustedCA": Map{"InlineBytes": "\xff\x00"}}}}}},
	} {
		entry["Kind"], entry["Name"] = kind, "x"
		s.MustCall("ConfigEntry.Apply", packConfigEntry(t, kind, "upsert-cas", entry))
		got := Unpack(s.MustCall("ConfigEntry.Get", Map{"Kind": kind, "Name": "x"}).(string))[1].(Map)
		for field, want := range entry {
			if diff := Diff(got[field], want); diff != "" {
				t.Errorf("%s %s: %s", kind, field, diff)
			}
		}
		if reply := s.MustCall("ConfigEntry.Delete", packConfigEntry(t, kind, "delete-cas", got)); meshValue(reply, "Deleted") != "true" {
			t.Errorf("%s was not deleted at its ModifyIndex", kind)
		}
	}
	for want, packed := range map[string][]byte{
		"no config entry":           packConfigEntry(t, "mesh", "upsert", nil),
		"invalid operation":         packConfigEntry(t, "mesh", "delete", Map{}),
		"invalid config entry kind": packConfigEntry(t, "other", "upsert", Map{}),
		`invalid config key "New"`:  packConfigEntry(t, "mesh", "upsert", Map{"New": true}),
		"failed to decode":          packConfigEntry(t, "proxy-defaults", "upsert", "\x85"),
	} {
		if _, err := s.Call("ConfigEntry.Apply", packed); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMeshSettingsReachClients(t *testing.T) {
	s, _ := startMesh(t)
	const lua = `"EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"Listener":"inbound","Script":"%s"}}]}`
	for _, entry := range []string{
		`{"Kind":"proxy-defaults","Config":{"protocol":"http"},"AccessLogs":{"Enabled":true},` + fmt.Sprintf(lua, "first"),
		`{"Kind":"service-defaults","Name":"web","Mode":"transparent","MutualTLSMode":"strict","UpstreamConfig":{
			"Defaults":{"Limits":{"MaxConnections":5}},"Overrides":[{"Name":"db","Peer":"far","Protocol":"grpc"}]},` + fmt.Sprintf(lua, "second"),
		`{"Kind":"jwt-provider","Name":"idp","JSONWebKeySet":{"Local":{"Filename":"keys"}}}`,
		`{"Kind":"service-intentions","Name":"web","JWT":{"Providers":[{"Name":"idp"}]},"Sources":[{"Name":"api","Action":"allow"}]}`,
	} {
		s.HTTP("PUT", "/v1/config", entry)
	}
	const proxy = `"Kind":"connect-proxy","Port":1,"Proxy":{"DestinationServiceName":"web",
		"Upstreams":[{"DestinationType":"service","DestinationName":"db","LocalBindPort":2,"Config":{"limits":{"MaxPendingRequests":1}}}]}`
	s.HTTP("PUT", "/v1/catalog/register", `{"Node":"n","Address":"127.0.0.2","Service":{"Service":"external",`+proxy+`}}`)
	s.HTTP("PUT", "/v1/agent/service/register", `{"Name":"local",`+proxy+`}`)
	synced := func() bool {
		return strings.Contains(s.HTTP("GET", "/v1/catalog/service/local", ""), "CentrallyConfigured")
	}
	Eventually(t, "the agent syncs the merged proxy", synced)
	read := func(name string, merge bool, path ...any) string {
		reply := s.MustCall("Health.ServiceNodes", Map{"ServiceName": name, "MergeCentralConfig": merge})
		return meshValue(reply, append([]any{"Nodes", 0, "Service", "Proxy"}, path...)...)
	}
	match := s.MustCall("Intention.Match", Map{"Match": Map{"Type": "destination", "Entries": []Map{{"Name": "other"}, {"Name": "web"}}}})
	chain := s.MustCall("DiscoveryChain.Get", Map{"Name": "web"})
	for name, c := range map[string]struct{ got, want string }{
		"JWT":             {meshValue(match, "Matches", 1, 0, "JWT", "Providers", 0, "Name"), `"idp"`},
		"chain extension": {meshValue(chain, "Chain", "EnvoyExtensions", 1, "Arguments", "Script"), `"second"`},
		"unmerged":        {read("external", false, "Config"), `null`},
		"access logs":     {read("external", true, "AccessLogs", "Enabled"), `true`},
		"mutual TLS":      {read("external", true, "MutualTLSMode"), `"strict"`},
		"upstream":        {read("external", true, "Upstreams", 0, "Config"), `{"limits":{"MaxConnections":5,"MaxPendingRequests":1},"protocol":"http"}`},
		"peered upstream": {read("external", true, "Upstreams", 2, "Config", "protocol"), `"grpc"`},
		"merged by agent": {read("local", false), read("external", true)},
		"merged twice":    {read("local", true), read("local", false)},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %s, want %s", name, c.got, c.want)
		}
	}
	s.HTTP("PUT", "/v1/agent/service/register", `{"Name":"local",`+proxy+`}`)
	if !synced() {
		t.Error("registering the proxy again removed its defaults")
	}
	s.HTTP("DELETE", "/v1/config/service-defaults/web", "")
	Eventually(t, "the deleted defaults are gone", func() bool { return !synced() && read("external", true, "Mode") == `""` })
}

func TestMeshEntryEncoding(t *testing.T) {
	convert := func(form configentry.Form, into any) *configentry.Entry {
		entry, err := configentry.Parse(form)
		must(t, err)
		value, _, err := consulexport.ConfigEntry(entry)
		must(t, err)
		encoded, err := consulwire.Encode(value)
		must(t, err)
		must(t, consulwire.Decode(encoded, into))
		return entry
	}
	for _, kind := range configentry.Kinds() {
		var fields Map
		var packed string
		form := configentry.Form{"Kind": kind, "Meta": Map{"k": "v"}}
		var want *configentry.Entry
		if kind == configentry.ProxyDefaults {
			want = convert(form, &packed)
			fields = Unpack(packed)[0].(Map)
		} else {
			want = convert(form, &fields)
		}
		fields["Kind"] = kind
		if got, err := configentry.ParseConsul(fields); err != nil || got.Hash != want.Hash {
			t.Errorf("%s: got %+v, %v, want %+v", kind, got, err, want)
		}
	}
	type named struct{ Name string }
	var bound struct{ Services map[named][]named }
	convert(configentry.Form{"Kind": configentry.BoundAPIGateway, "Services": Map{"api": []any{Map{"Name": "route"}}}}, &bound)
	if !slices.Equal(bound.Services[named{"api"}], []named{{"route"}}) {
		t.Errorf("bound-api-gateway: got %+v", bound)
	}
}
