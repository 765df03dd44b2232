package writecost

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
