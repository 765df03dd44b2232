//go:build bench && linux

package fleet

import (
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/proccluster"
)

const (
	instancesPerNode = 10
	serviceSize      = 90           // instances of each service, except everywhere
	everywhere       = "node-agent" // the service that runs on every node
	meshUpstreams    = 3            // a mesh service may call the next ones
	maxTxnOps        = 128
)

// A datacenter is the data set of BenchmarkScale.
type datacenter struct {
	b      *testing.B
	leader *server
	nodes  int
	mesh   int // services with a sidecar, in addition to those on the nodes

	sidecarTokens, watcherTokens []string
}

func serviceName(n int) string { return fmt.Sprintf("service-%04d", n) }

// services returns the number of services with serviceSize instances.
func (d *datacenter) services() int { return d.nodes * (instancesPerNode - 1) / serviceSize }

func (d *datacenter) meshName(n int) string { return fmt.Sprintf("mesh-%04d", (n+d.mesh)%d.mesh) }

func setNode(node int) object {
	return object{"Node": object{"Verb": "set", "Node": object{"Node": nodeName(node), "Address": nodeAddress(node),
		"Meta": object{"zone": fmt.Sprint("z", node%3)}}}}
}

func setInstance(node int, service string, port int) object {
	return object{"Service": object{"Verb": "set", "Node": nodeName(node),
		"Service": object{"ID": service, "Service": service, "Port": port, "Tags": []string{"production", "v1"}}}}
}

// setCheck sets the check of an instance. Its status alternates with n, and is passing for 0.
func setCheck(node int, service string, n int) object {
	return object{"Check": object{"Verb": "set", "Check": object{"Node": nodeName(node), "CheckID": "service:" + service, "Name": "ready",
		"ServiceID": service, "Status": []string{"passing", "warning"}[n%2], "Output": fmt.Sprint("HTTP GET /ready: 200 OK ", n)}}}
}

func (d *datacenter) txn(ops ...object) error { return d.leader.put("/v1/txn", ops, nil) }

func (d *datacenter) setIntentions(destination string, sources ...string) error {
	var list []object
	for _, source := range sources {
		list = append(list, object{"Name": source, "Action": "allow"})
	}
	return d.leader.put("/v1/config", object{"Kind": "service-intentions", "Name": destination, "Sources": list}, nil)
}

// loadCatalog registers the nodes with their instances and checks. Node 0 runs service 0.
func (d *datacenter) loadCatalog() {
	const nodesPerTxn = maxTxnOps / (1 + 2*instancesPerNode)
	parallel(d.b, (d.nodes+nodesPerTxn-1)/nodesPerTxn, func(batch int) error {
		var ops []object
		for node := batch * nodesPerTxn; node < min(d.nodes, (batch+1)*nodesPerTxn); node++ {
			ops = append(ops, setNode(node), setInstance(node, everywhere, 9100), setCheck(node, everywhere, 0))
			for i := range instancesPerNode - 1 {
				name := serviceName((node*(instancesPerNode-1) + i) % d.services())
				ops = append(ops, setInstance(node, name, 8080+i), setCheck(node, name, 0))
			}
		}
		return d.txn(ops...)
	})
}

// loadCoordinates gives each node a network coordinate, and waits until the leader has written them.
func (d *datacenter) loadCoordinates() {
	parallel(d.b, d.nodes, func(node int) error {
		vector := make([]float64, 8)
		for i := range vector {
			vector[i] = math.Sin(float64(node*len(vector)+i)) / 1000
		}
		return d.leader.put("/v1/coordinate/update", object{"Node": nodeName(node), "Coord": object{"Vec": vector, "Error": 0.2, "Height": 1e-5}}, nil)
	})
	d.awaitRows("/v1/coordinate/nodes", d.nodes)
}

// awaitRows waits until a list has at least count rows, for as long as it grows.
func (d *datacenter) awaitRows(path string, count int) {
	for have := 0; have < count; {
		proccluster.Eventually(d.b, "the list grows", func() error {
			time.Sleep(3 * time.Second)
			var rows []struct{}
			if err := d.leader.Call("GET", path, nil, &rows); err != nil || len(rows) > have {
				have = max(have, len(rows))
				return err
			}
			return fmt.Errorf("%s has %d of %d rows", path, len(rows), count)
		})
	}
}

// setSidecar registers the transparent sidecar of a mesh service.
func (d *datacenter) setSidecar(n, port int) error {
	name := d.meshName(n)
	return d.leader.put("/v1/catalog/register", object{"Node": nodeName(n % d.nodes), "SkipNodeUpdate": true, "Service": object{
		"Kind": "connect-proxy", "Service": name + "-sidecar-proxy", "Port": port,
		"Proxy": object{"DestinationServiceName": name, "LocalServicePort": 8080, "Mode": "transparent"}}}, nil)
}

// callers returns the mesh services that may call the nth one.
func (d *datacenter) callers(n int) (names []string) {
	for i := range meshUpstreams {
		names = append(names, d.meshName(n-1-i))
	}
	return names
}

// loadMesh registers the mesh services, each with one instance, a sidecar, intentions and a token.
func (d *datacenter) loadMesh() {
	d.sidecarTokens = make([]string, d.mesh)
	parallel(d.b, d.mesh, func(n int) (err error) {
		if err := d.txn(setInstance(n%d.nodes, d.meshName(n), 8080)); err != nil {
			return err
		}
		if err := d.setSidecar(n, 21000); err != nil {
			return err
		}
		if err := d.setIntentions(d.meshName(n), d.callers(n)...); err != nil {
			return err
		}
		d.sidecarTokens[n], err = d.createToken(object{"ServiceIdentities": []object{{"ServiceName": d.meshName(n)}}})
		return err
	})
}

func (d *datacenter) createToken(token object) (string, error) {
	var created struct{ SecretID string }
	err := d.leader.put("/v1/acl/token", token, &created)
	return created.SecretID, err
}

// loadTokens creates tokens that have a shared role and an identity of their own.
func (d *datacenter) loadTokens(count int) {
	rules := sharedRules + ` session_prefix "" { policy = "read" }`
	check(d.b, d.leader.put("/v1/acl/policy", object{"Name": "shared", "Rules": rules}, nil))
	check(d.b, d.leader.put("/v1/acl/role", object{"Name": "shared", "Policies": []object{{"Name": "shared"}}}, nil))
	d.watcherTokens = make([]string, count)
	parallel(d.b, count, func(n int) (err error) {
		d.watcherTokens[n], err = d.createToken(object{"Roles": []object{{"Name": "shared"}},
			"ServiceIdentities": []object{{"ServiceName": fmt.Sprint("app-", n)}}})
		return err
	})
}

// watchWithTokens starts one blocking query per token, for things that exist and things that do not. None reads the last node.
func (d *datacenter) watchWithTokens() *watchers {
	w := newWatchers(d.leader)
	parallel(d.b, len(d.watcherTokens), func(n int) error {
		i := n / 6
		node := nodeName(i % (d.nodes - 1))
		paths := [6]string{"/v1/health/service/" + serviceName(i%d.services()), fmt.Sprint("/v1/health/service/absent-", i),
			fmt.Sprintf("/v1/kv/config/%d/?recurse", i), fmt.Sprint("/v1/kv/config/absent-", i), "/v1/catalog/node/" + node, "/v1/session/node/" + node}
		return w.add(paths[n%6], d.watcherTokens[n])
	})
	return w
}

// sidecars counts what happens to the simulated sidecars once they have their configuration.
type sidecars struct{ updates, failures atomic.Int64 }

// connectSidecars opens an xDS stream per mesh service, and waits until each has its listeners and the endpoints of its upstreams.
func (d *datacenter) connectSidecars() *sidecars {
	all := new(sidecars)
	clients := make([]*adsclient.Client, d.mesh)
	parallel(d.b, d.mesh, func(n int) error {
		c := adsclient.Dial(d.b.Context(), d.b, adsclient.Options{Target: d.leader.Addr("grpc"), ID: d.meshName(n) + "-sidecar-proxy",
			Node: nodeName(n % d.nodes), Token: d.sidecarTokens[n]})
		clients[n] = c
		return c.Until(func() bool {
			return c.Contains(adsclient.Listeners, "public_listener") && c.Contains(adsclient.Endpoints, d.meshName(n+meshUpstreams))
		})
	})
	for _, c := range clients {
		go func() {
			_ = c.Until(func() bool { all.updates.Add(1); return false }) // it always fails in the end
			all.failures.Add(1)
		}()
	}
	return all
}
