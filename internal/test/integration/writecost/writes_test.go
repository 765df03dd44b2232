package writecost

import "encoding/json"

// A write changes one object. Its name is its kind, then what it does.
type write struct {
	name  string
	apply func(d *datacenter)
}

func request(request, body string) func(*datacenter) {
	return func(d *datacenter) { d.do(request, "%s", body) }
}

// createAndDelete creates an object, and deletes it by its ID.
func createAndDelete(kind, create, body, remove string) []write {
	var id string
	return []write{
		{kind + " created", func(d *datacenter) { id = d.do(create, "%s", body) }},
		{kind + " deleted", func(d *datacenter) { d.do(remove+id, "") }},
	}
}

// unrelatedWrites returns writes to objects named "ghosts" and "webs", which sort next to the subjects of the queries but are none of them.
func unrelatedWrites() []write {
	all := []write{
		{"key created", request("PUT /v1/kv/ghosts", "1")},
		{"key changed", request("PUT /v1/kv/ghosts", "2")},
		{"key deleted", request("DELETE /v1/kv/ghosts", "")},
		{"node created", request("PUT /v1/catalog/register", `{"Node": "ghosts", "Address": "10.9.9.91"}`)},
		{"node changed", request("PUT /v1/catalog/register", `{"Node": "ghosts", "Address": "10.9.9.91", "NodeMeta": {"rack": "1"}}`)},
		{"coordinate set", func(d *datacenter) { d.setCoordinate("ghosts", 0.2) }},
		{"service created", func(d *datacenter) { d.register("ghosts", "ghosts", "passing", `"Port": 80`) }},
		{"instance changed", func(d *datacenter) { d.register("ghosts", "ghosts", "passing", `"Port": 81`) }},
		{"check changed", func(d *datacenter) { d.register("ghosts", "ghosts", "critical", `"Port": 81`) }},
		{"sidecar created", func(d *datacenter) { d.registerSidecar("ghosts", "ghosts") }},
		{"service-defaults created", request("PUT /v1/config", `{"Kind": "service-defaults", "Name": "ghosts", "Protocol": "http"}`)},
		{"service-resolver created", request("PUT /v1/config", `{"Kind": "service-resolver", "Name": "ghosts", "ConnectTimeout": "1s"}`)},
		{"service-resolver deleted", request("DELETE /v1/config/service-resolver/ghosts", "")},
		{"intention created", func(d *datacenter) { d.allow("webs", "ghosts") }},
		{"intention deleted", request("DELETE /v1/connect/intentions/exact?source=webs&destination=ghosts", "")},
		{"auth method created", func(d *datacenter) { d.addAuthMethod("ghosts") }},
		{"certificate signed", request("GET /v1/agent/connect/ca/leaf/ghosts", "")},
	}
	for _, pair := range [][]write{
		createAndDelete("session", "PUT /v1/session/create", `{"Node": "ghosts", "NodeChecks": []}`, "PUT /v1/session/destroy/"),
		createAndDelete("query", "POST /v1/query", `{"Name": "ghosts", "Service": {"Service": "ghosts"}}`, "DELETE /v1/query/"),
		createAndDelete("policy", "PUT /v1/acl/policy", `{"Name": "ghosts"}`, "DELETE /v1/acl/policy/"),
		createAndDelete("role", "PUT /v1/acl/role", `{"Name": "ghosts"}`, "DELETE /v1/acl/role/"),
		createAndDelete("token", "PUT /v1/acl/token", `{}`, "DELETE /v1/acl/token/"),
		createAndDelete("binding rule", "PUT /v1/acl/binding-rule", `{"AuthMethod": "ghosts", "BindType": "service", "BindName": "a"}`,
			"DELETE /v1/acl/binding-rule/"),
	} {
		all = append(all, pair...)
	}
	return append(all, write{"node deleted", request("PUT /v1/catalog/deregister", `{"Node": "ghosts"}`)})
}

// relatedWrites returns writes to the subjects of the queries.
func relatedWrites() []write {
	return []write{
		{"key of web created", request("PUT /v1/kv/web/new", "1")},
		{"key of web deleted", request("DELETE /v1/kv/web/new", "")},
		{"key of web changed", request("PUT /v1/kv/web/0", "other")},
		{"key of ghost created", request("PUT /v1/kv/ghost", "1")},
		{"instance of web changed", func(d *datacenter) { d.register("node-0", "web", "passing", `"Port": 81`) }},
		{"check of web changed", func(d *datacenter) { d.register("node-0", "web", "warning", `"Port": 81`) }},
		{"service ghost created", func(d *datacenter) { d.register("node-0", "ghost", "passing", `"Port": 80`) }},
		{"service-resolver of web created", request("PUT /v1/config", `{"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "1s"}`)},
		{"intention of ghost created", func(d *datacenter) { d.allow("ghost", "web") }},
		{"intention of web deleted", request("DELETE /v1/connect/intentions/exact?source=front&destination=web", "")},
		{"service-defaults of web deleted", request("DELETE /v1/config/service-defaults/web", "")},
		{"proxy-defaults created", request("PUT /v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`)},
		{"session of node-0 created", request("PUT /v1/session/create", `{"Node": "node-0", "NodeChecks": []}`)},
		{"node of web deleted", request("PUT /v1/catalog/deregister", `{"Node": "node-0"}`)},
	}
}

// irregularWrites returns writes to the data of loadIrregular, to discovery chains and in the peer.
func irregularWrites(far *datacenter) []write {
	return []write{
		{"coordinate of web changed", func(d *datacenter) { d.setCoordinate("node-1", 0.9) }},
		// The first evaluation after the unrelated writes has a higher index anyway, so only a second change shows whether this input moves it.
		{"coordinate of web changed back", func(d *datacenter) { d.setCoordinate("node-1", 0.1) }},
		{"named check changed", func(d *datacenter) { d.setNamedCheck("critical") }},
		{"named check deleted", request("PUT /v1/catalog/deregister", `{"Node": "node-1", "CheckID": "named"}`)},
		{"node check created", request("PUT /v1/catalog/register", `{"Node": "node-2", "SkipNodeUpdate": true, "Check": {"Name": "disk", "Status": "warning"}}`)},
		{"origin's address moved", request("PUT /v1/catalog/register", `{"Node": "node-1", "Address": "10.1.0.9", "NodeMeta": {"rack": "1"}}`)},
		{"origin's address taken", request("PUT /v1/catalog/register", `{"Node": "identified", "ID": "`+nodeID+`", "Address": "10.1.0.1"}`)},
		{"node named like an ID created", request("PUT /v1/catalog/register", `{"Node": "`+nodeID+`", "Address": "10.1.1.2"}`)},
		{"tag of web added", func(d *datacenter) { d.register("node-1", "web", "passing", `"Port": 80, "Tags": ["v1"]`) }},
		{"maintenance requested", request("PUT /v1/catalog/maintenance/"+clientName+"?service=web&enable=true", "")},
		{"instance in maintenance renamed",
			request("PUT /v1/catalog/register", `{"Node": "`+clientName+`", "SkipNodeUpdate": true, "Service": {"ID": "web", "Service": "hidden"}}`)},
		{"policy of a query's token changed", func(d *datacenter) {
			var policy struct{ ID string }
			if err := json.Unmarshal([]byte(d.server.Get("/v1/acl/policy/name/narrow")), &policy); err != nil {
				d.Fatal(err)
			}
			d.do("PUT /v1/acl/policy/"+policy.ID, `{"Name": "narrow", "Rules": %q}`, narrowRules+` node "node-0" { policy = "read" }`)
		}},
		{"protocol of web changed", request("PUT /v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)},
		{"splitter of web created",
			request("PUT /v1/config", `{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 50}, {"Weight": 50, "Service": "ghosts"}]}`)},
		{"split target redirected", request("PUT /v1/config", `{"Kind": "service-resolver", "Name": "ghosts", "Redirect": {"Service": "web"}}`)},
		{"splitter of web deleted", request("DELETE /v1/config/service-splitter/web", "")},
		{"redirect deleted", request("DELETE /v1/config/service-resolver/ghosts", "")},
		{"failover to the peer created",
			request("PUT /v1/config", `{"Kind": "service-resolver", "Name": "front", "Failover": {"*": {"Targets": [{"Service": "web", "Peer": "far"}]}}}`)},
		{"failover to the peer deleted", request("DELETE /v1/config/service-resolver/front", "")},
		{"CA rotated", request("PUT /v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`)},
		{"imported check changed", func(*datacenter) { far.register("far-0", "web", "warning", `"Port": 80`) }},
		{"imported instance changed", func(*datacenter) { far.register("far-0", "web", "warning", `"Port": 81, "Tags": ["v1"]`) }},
		{"imported node changed", func(*datacenter) {
			far.do("PUT /v1/catalog/register", `{"Node": "far-0", "Address": "10.2.0.1", "NodeMeta": {"rack": "1"}}`)
		}},
		{"peer's gateway changed", func(*datacenter) {
			far.register("far-0", "mesh-gateway", "passing", `"Port": 444, "Kind": "mesh-gateway"`)
		}},
		{"import withdrawn", func(*datacenter) { far.export("ghost") }},
		{"import restored", func(*datacenter) { far.export("web") }},
		{"export changed", func(d *datacenter) { d.export("front") }},
		{"peering deleted", request("DELETE /v1/peering/far", "")},
	}
}
