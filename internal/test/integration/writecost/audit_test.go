package writecost

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/httpapi"
	"lictor/internal/test/integration/testcluster"
	"lictor/internal/view"
)

const (
	narrowToken   = "33333333-3333-4333-8333-333333333333"
	expiringToken = "44444444-4444-4444-8444-444444444444"
	nodeID        = "55555555-5555-4555-8555-555555555555"
	clientName    = "client"
	narrowRules   = `service "web" { policy = "write" } node "node-1" { policy = "read" } node "node-2" { policy = "read" }
		node "far-0" { policy = "read" } key_prefix "web/" { policy = "read" } query_prefix "" { policy = "read" }`
	// tokenLifetime outlasts all writes.
	tokenLifetime = 12 * time.Minute
	// batchTime covers batched coordinates and the stream from a peer.
	batchTime = 6 * time.Second
)

// loadIrregular adds what load lacks: narrow and expiring tokens, sorted prepared queries, a check without an instance, and an agent that
// is down. It returns when the token expires.
func (d *datacenter) loadIrregular() time.Time {
	d.do("PUT /v1/acl/policy", `{"Name": "narrow", "Rules": %q}`, narrowRules)
	d.do("PUT /v1/acl/token", `{"SecretID": %q, "Policies": [{"Name": "narrow"}]}`, narrowToken)
	client := d.Add(clientName, false)
	d.WaitStable()
	(&datacenter{Cluster: d.Cluster, server: client}).do("PUT /v1/agent/service/register", `{"Name": "web"}`)
	d.Sleep(time.Minute)
	client.Kill()

	expiry := time.Now().Add(tokenLifetime)
	d.ids = append(d.ids, d.do("PUT /v1/acl/token", `{"SecretID": %q, "Policies": [{"Name": "narrow"}], "ExpirationTTL": %q}`, expiringToken, tokenLifetime))
	d.do("POST /v1/query", `{"Name": "nearest", "Token": %q, "Service": {"Service": "web", "Near": "node-0"}}`, watcherToken)
	d.do("POST /v1/query", `{"Name": "by-address", "Service": {"Service": "web", "Near": "_ip"}}`)
	d.do("POST /v1/query", `{"Name": "expiring", "Token": %q, "Service": {"Service": "web"}}`, expiringToken)
	d.do("POST /v1/query", `{"Name": "imported", "Service": {"Service": "web", "Peer": "far"}}`)
	d.do("PUT /v1/catalog/register", `{"Node": "identified", "ID": %q, "Address": "10.1.1.1"}`, nodeID)
	d.setCoordinate("node-2", 0.3)
	d.setNamedCheck("passing")
	return expiry
}

// setNamedCheck registers a check that has the name of a service, but no instance.
func (d *datacenter) setNamedCheck(status string) {
	d.do("PUT /v1/catalog/register", `{"Node": "node-1", "SkipNodeUpdate": true, "Check": {"Name": "named", "ServiceName": "web", "Status": %q}}`, status)
}

// peerWith imports the mesh service "web" from far.
func (d *datacenter) peerWith(far *datacenter) {
	far.awaitSetup()
	far.do("PUT /v1/catalog/register", `{"Node": "far-0", "Address": "10.2.0.0"}`)
	far.register("far-0", "web", "passing", `"Port": 80`)
	far.registerSidecar("far-0", "web")
	far.register("far-0", "mesh-gateway", "passing", `"Port": 443, "Kind": "mesh-gateway"`)
	far.export("web")
	var reply struct{ PeeringToken string }
	if err := json.Unmarshal([]byte(d.server.Request("POST", "/v1/peering/token", `{"PeerName": "far", "Mesh": true}`).Body), &reply); err != nil {
		d.Fatal(err)
	}
	far.do("POST /v1/peering/establish", `{"PeerName": "far", "PeeringToken": %q, "Mesh": true}`, reply.PeeringToken)
	d.Eventually("web is imported", func() bool { return strings.Contains(d.server.Get("/v1/health/service/web?peer=far"), "far-0") })
}

// fillCache reads each query with all arguments and tokens that the server accepts.
func (c connection) fillCache() {
	tried := map[string]bool{} // by type and field: whether a value other than zero was accepted
	for query, types := range queryTypes() {
		read := func(token string, args reflect.Value) error {
			_, err := c.fetch(token, view.Request{Query: query, Args: c.encode(args.Addr().Interface())})
			return err
		}
		accepts := func(args reflect.Value) bool { return read(watcherToken, args) == nil }
		for _, args := range c.variedArguments(types.Args, accepts) {
			if !accepts(args) {
				continue
			}
			for _, token := range []string{watcherToken, narrowToken, narrowToken, "", ""} { // a lookup is cached when it is read again
				_ = read(token, args) // a narrow token may be refused
			}
			for _, f := range fieldsOf(types.Args) {
				name := types.Args.String() + "." + f.Name
				tried[name] = tried[name] || !args.FieldByIndex(f.Index).IsZero()
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tried)) {
		if !tried[name] {
			c.Errorf("%s is tried only with its zero value: add one that the server accepts to variants", name)
		}
	}
}

// audit compares the server's cached results with evaluations from scratch, and returns their number. It reports one fault for each
// query, unless reported has it.
func (d *datacenter) audit(after string, reported map[string]bool) int {
	synctest.Wait()
	return view.Audit(d.Context(), d.server.Handler().(*httpapi.Server).Views, func(query string, args any, fault error) {
		if !reported[query] {
			d.Errorf("%s %+v after %s: %.1500s", query, args, after, fmt.Sprint(fault))
		}
		reported[query] = true
	})
}

func TestCachedResultsEqualEvaluationFromScratch(t *testing.T) {
	testcluster.Run(t, 1, 0, settings, func(cluster *testcluster.Cluster) {
		cluster.WithOtherCluster(1, func(other *testcluster.Cluster) {
			d, far := &datacenter{Cluster: cluster, server: cluster.Leader()}, &datacenter{Cluster: other, server: other.Leader()}
			d.load(3)
			d.peerWith(far)
			expiry := d.loadIrregular()
			d.Sleep(batchTime)
			conn := d.connect()
			defer conn.pool.Stop()
			conn.fillCache()
			reported := map[string]bool{}
			cached := d.audit("loading", reported)
			audit := func(after string) {
				if n := d.audit(after, reported); n < cached*9/10 {
					d.Fatalf("after %s, the cache has only %d of %d results", after, n, cached)
				}
			}
			for _, write := range slices.Concat(unrelatedWrites(), irregularWrites(far), relatedWrites()) {
				write.apply(d)
				d.Sleep(batchTime)
				audit(write.name)
			}

			d.Sleep(time.Until(expiry) - batchTime)
			d.server.Disk.SetHung(true) // so that the leader cannot delete the token
			defer d.server.Disk.SetHung(false)
			if !time.Now().Before(expiry) {
				d.Fatal("the token has expired during the writes: raise tokenLifetime")
			}
			d.Sleep(time.Until(expiry) + time.Second)
			audit("token expired")
		})
	})
}
