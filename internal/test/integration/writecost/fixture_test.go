package writecost

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"

	"lictor/internal/test/integration/testcluster"
)

const (
	managementToken = "11111111-1111-4111-8111-111111111111"
	watcherToken    = "22222222-2222-4222-8222-222222222222"
	settings        = `log_level = "warn" connect { enabled = true } ports { grpc_tls = 8503 } acl { enabled = true default_policy = "deny"
		tokens { initial_management = "` + managementToken + `" default = "` + managementToken + `" } }`
)

// A datacenter is one server with data of every kind.
type datacenter struct {
	*testcluster.Cluster
	server *testcluster.Node
	ids    []string // of the objects named "web"
}

// do sends a request such as "PUT /v1/kv/a", and returns the ID in the response, if any.
func (d *datacenter) do(request, body string, args ...any) string {
	d.Helper()
	method, path, _ := strings.Cut(request, " ")
	response := d.server.Request(method, path, fmt.Sprintf(body, args...))
	if !response.OK() {
		d.Fatalf("%s: %d %s", request, response.Status, response.Body)
	}
	var created struct{ ID, AccessorID string }
	_ = json.Unmarshal([]byte(response.Body), &created) // most responses are no object
	return created.ID + created.AccessorID
}

// register adds or changes an instance and its check. fields are further JSON members of the service.
func (d *datacenter) register(node, service, status, fields string) {
	d.Helper()
	d.do("PUT /v1/catalog/register", `{"Node": %q, "SkipNodeUpdate": true, "Service": {"Service": %q, %s},
		"Check": {"CheckID": %[2]q, "Name": "up", "ServiceID": %[2]q, "Status": %[4]q}}`, node, service, fields, status)
}

func (d *datacenter) registerSidecar(node, service string) {
	d.Helper()
	d.register(node, service+"-sidecar-proxy", "passing",
		fmt.Sprintf(`"Port": 21000, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": %q, "Mode": "transparent"}`, service))
}

func (d *datacenter) setCoordinate(node string, height float64) {
	d.Helper()
	d.do("PUT /v1/coordinate/update", `{"Node": %q, "Coord": {"Vec": [0, 0, 0, 0, 0, 0, 0, 0], "Error": 1.5, "Height": %g}}`, node, height)
}

func (d *datacenter) allow(source, destination string) {
	d.Helper()
	d.do("PUT /v1/connect/intentions/exact?source="+source+"&destination="+destination, `{"Action": "allow"}`)
}

func (d *datacenter) addAuthMethod(name string) {
	d.Helper()
	key, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err != nil {
		d.Fatal(err)
	}
	d.do("PUT /v1/acl/auth-method", `{"Name": %q, "Type": "jwt", "Config": {"JWTValidationPubKeys": [%q]}}`,
		name, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key}))
}

// addService adds a mesh service with one object of each kind, and returns their IDs.
func (d *datacenter) addService(node, name string) (ids []string) {
	d.register(node, name, "passing", `"Port": 80`)
	d.registerSidecar(node, name)
	d.do("PUT /v1/config", `{"Kind": "service-defaults", "Name": %q, "Protocol": "tcp"}`, name)
	d.allow("front", name)
	d.addAuthMethod(name)
	return []string{
		d.do("PUT /v1/session/create", `{"Node": %q, "NodeChecks": []}`, node),
		d.do("POST /v1/query", `{"Name": %q, "Service": {"Service": %[1]q}}`, name),
		d.do("PUT /v1/acl/policy", `{"Name": %q}`, name),
		d.do("PUT /v1/acl/role", `{"Name": %q, "Policies": [{"Name": %[1]q}]}`, name),
		d.do("PUT /v1/acl/token", `{"Roles": [{"Name": %q}]}`, name),
		d.do("PUT /v1/acl/binding-rule", `{"AuthMethod": %q, "BindType": "service", "BindName": %[1]q}`, name),
	}
}

func (d *datacenter) awaitSetup() {
	d.Eventually("the ACL system and the CA", func() bool {
		return d.server.Request("GET", "/v1/acl/token/self", "").OK() && d.server.Request("GET", "/v1/agent/connect/ca/leaf/web", "").OK()
	})
}

func (d *datacenter) export(service string) {
	d.do("PUT /v1/config", `{"Kind": "exported-services", "Name": "default", "Services": [{"Name": %q, "Consumers": [{"Peer": "far"}]}]}`, service)
}

// load fills the datacenter. "web" runs on every node, and each node has another service.
func (d *datacenter) load(nodes int) {
	d.awaitSetup()
	d.do("PUT /v1/acl/token", `{"SecretID": %q, "Policies": [{"Name": "global-management"}]}`, watcherToken)
	d.do("PUT /v1/kv-history/settings/", `{"MaxRevisions": 5}`)
	for i := range nodes {
		node := fmt.Sprint("node-", i)
		d.do("PUT /v1/catalog/register", `{"Node": %q, "Address": "10.1.0.%d"}`, node, i)
		d.setCoordinate(node, 0.1)
		d.register(node, "web", "passing", `"Port": 80`)
		d.registerSidecar(node, "web")
		d.do(fmt.Sprint("PUT /v1/kv/web/", i), "value")
		d.addService(node, fmt.Sprint("service-", i))
	}
	d.ids = d.addService("node-0", "web")
	d.register("node-0", "front", "passing", `"Port": 80`)
	d.registerSidecar("node-0", "front")
	d.allow("web", "service-0")
	d.register("node-0", "gateway", "passing", `"Port": 443, "Kind": "terminating-gateway"`)
	d.register("node-0", "mesh-gateway", "passing", `"Port": 443, "Kind": "mesh-gateway"`)
	d.do("PUT /v1/config", `{"Kind": "terminating-gateway", "Name": "gateway", "Services": [{"Name": "web"}]}`)
	d.do("POST /v1/peering/token", `{"PeerName": "far", "Mesh": true}`)
	d.export("web")
}
