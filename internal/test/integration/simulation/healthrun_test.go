package simulation

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/integration/testcluster"
)

const (
	// lookupInterval is the time between two comparisons with the model.
	lookupInterval = 2 * time.Second

	healthModelSettings = `log_level = "info" connect { enabled = true } performance { raft_multiplier = 5 } autopilot { cleanup_dead_servers = false }
		external_checks { enabled = true allowed_cidrs = ["198.18.0.0/16"] }
		acl { enabled = true default_policy = "deny" tokens { agent = %q default = %q } }`
	serviceTokenBody = `{"ServiceIdentities": [{"ServiceName": "web"}]}`
)

func nodeTokenBody(name string) string {
	return fmt.Sprintf(`{"NodeIdentities": [{"NodeName": %q, "Datacenter": %q}]}`, name, primary)
}

func TestHealthModelFixedSeed(t *testing.T) {
	t.Parallel()
	runHealthModel(t, 1, 40)
}

// It takes half as long as TestNewSeeds, beside which make simulate runs it.
func TestHealthModelNewSeeds(t *testing.T) {
	if *duration == 0 {
		t.Skip("run with make simulate")
	}
	for start, drawn := time.Now(), uint64(0); time.Since(start) < *duration/2; drawn++ {
		seed := cmp.Or(*givenSeed, 1+rand.Uint64N(1e9))
		if *firstSeed != 0 {
			seed = *firstSeed + drawn
		}
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runHealthModel(t, seed, 80) })
	}
}

// A healthRun is one seed of the health model: three servers, two client agents and an external node. Only the test's goroutine uses it.
type healthRun struct {
	*simulation
	hosts     []*modelHost
	instances []*modelInstance
	started   time.Time
	elected   time.Time       // when the leader was last changed
	steps     []string        // for the report of a failure
	verdicts  map[verdict]int // how many were compared with a response
}

func runHealthModel(t *testing.T, seed uint64, steps int) {
	defer time.AfterFunc(hangLimit, func() { panic(fmt.Sprintf("seed %d of the health model hangs", seed)) }).Stop()
	settings := fmt.Sprintf(healthModelSettings+` acl { tokens { initial_management = %[1]q } }`, managementToken, managementToken)
	testcluster.Federate(t, 1, 3, 0, settings, func(f *testcluster.Federation) {
		r := &healthRun{simulation: &simulation{Federation: f, rng: rand.New(rand.NewPCG(seed, 0)), stopWatching: func() {}},
			started: time.Now(), verdicts: map[verdict]int{}}
		r.workload, r.stopWorkload = context.WithCancel(context.Background())
		f.DC(1).LogDir = filepath.Join(os.TempDir(), fmt.Sprint("lictor-health-model-", seed))
		defer r.tearDown(seed)
		r.setUpHosts()
		for range steps {
			r.runRandomStep()
		}
		r.watch(serverCheckLag + 2*lookupInterval)
		if r.verdicts[mustBeListed] == 0 || r.verdicts[mustBeAbsent] == 0 {
			r.Errorf("the model has checked too little: %v", r.verdicts)
		}
		r.Logf("in %s: %d listed, %d absent, %d undecided", time.Since(r.started).Round(time.Second),
			r.verdicts[mustBeListed], r.verdicts[mustBeAbsent], r.verdicts[undecided])
	})
}

// setUpHosts starts the client agents and registers every instance. No token that an agent has can write a service.
func (r *healthRun) setUpHosts() {
	cluster := r.DC(1)
	for _, server := range cluster.Running() {
		r.adopt(server)
	}
	r.put(r.observer(), "/v1/acl/policy", jsonObject{"Name": "reader", "Rules": `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }`}.String())
	reader := r.newToken(`{"Policies": [{"Name": "reader"}]}`)
	for _, name := range []string{"dc1-c1", "dc1-c2"} {
		settings := fmt.Sprintf(healthModelSettings, r.newToken(nodeTokenBody(name)).SecretID, reader.SecretID)
		r.addHost(name, r.adopt(cluster.Add(name, false, settings)), 4)
	}
	r.addHost("external", nil, 3)
	cluster.WaitStable()
	for _, i := range r.instances {
		r.register(i)
	}
	r.addNodeCheck(r.hosts[0])
	r.addNodeCheck(r.hosts[1])
}

func (r *healthRun) adopt(member *testcluster.Node) *node {
	n := &node{Node: member, dc: primary, cluster: r.DC(1)}
	n.attach()
	r.nodes = append(r.nodes, n)
	return n
}

func (r *healthRun) addHost(name string, agent *node, instances int) {
	always := condition{holds: true}
	h := &modelHost{name: name, agent: agent, running: always, inService: always, diskOK: always, heartbeatsEnded: map[string]time.Time{}}
	r.hosts = append(r.hosts, h)
	h.disk.address = fmt.Sprintf("198.18.%d.100:80", len(r.hosts))
	r.setTarget(&h.disk, true, 0)
	for n := range instances {
		i := &modelInstance{host: h, id: fmt.Sprintf("web-%d-%d", len(r.hosts), n+1), address: fmt.Sprintf("198.18.%d.%d", len(r.hosts), n+1),
			inFile: agent != nil && r.rng.IntN(2) == 0, token: r.newToken(serviceTokenBody), inService: always}
		i.application.address, i.proxy.address = i.address+":80", i.address+":21000"
		r.setTarget(&i.application, true, 0)
		r.setTarget(&i.proxy, true, 0)
		h.instances = append(h.instances, i)
		r.instances = append(r.instances, i)
	}
}

func (r *healthRun) tearDown(seed uint64) {
	r.stop()
	for _, h := range r.hosts {
		r.setTarget(&h.disk, false, 0)
	}
	for _, i := range r.instances {
		r.setTarget(&i.application, false, 0)
		r.setTarget(&i.proxy, false, 0)
	}
	if r.Failed() {
		r.Logf("steps:\n%s\nrepeat with: go test ./internal/test/integration/simulation -run HealthModelNewSeeds -duration 10s -seed %d",
			strings.Join(r.steps, "\n"), seed)
	}
}

func (r *healthRun) runRandomStep() {
	var weighted []func(*healthRun, *modelInstance)
	for _, s := range healthSteps {
		weighted = append(weighted, slices.Repeat([]func(*healthRun, *modelInstance){s.run}, s.weight)...)
	}
	before := len(r.steps)
	for len(r.steps) == before {
		pick(r.rng, weighted)(r, pick(r.rng, r.instances))
	}
	r.watch(pick(r.rng, []time.Duration{0, 0, time.Second, 5 * time.Second, 20 * time.Second}))
}

// randomPause lets the next step overlap with the last one, or waits until it has settled.
func (r *healthRun) randomPause() time.Duration {
	return pick(r.rng, []time.Duration{time.Second, agentCheckLag + 2*lookupInterval, agentCheckLag + 2*lookupInterval})
}

func (r *healthRun) note(format string, args ...any) {
	r.steps = append(r.steps, time.Now().Format(time.TimeOnly+".000 ")+fmt.Sprintf(format, args...))
}

// observer returns a running server.
func (r *healthRun) observer() *node {
	return r.nodesWhere(func(n *node) bool { return n.Server && n.running() })[0]
}

func (r *healthRun) put(n *node, path, body string) {
	r.mustRequest(n, "PUT", withToken(path, managementToken), body)
}

func (r *healthRun) newToken(body string) *modelToken {
	t := new(modelToken)
	if !r.mustRequest(r.observer(), "PUT", "/v1/acl/token", body).decode(&t.token) {
		r.Fatal("failed to decode a token")
	}
	return t
}

// watch compares discovery with the model, for a while and at least once. It asks the agents in turn, so that the random steps do not
// depend on how long a request takes.
func (r *healthRun) watch(d time.Duration) {
	for end := time.Now().Add(d); ; time.Sleep(min(lookupInterval, time.Until(end))) {
		running := r.nodesWhere((*node).running)
		r.compareAt(running[r.counter.Add(1)%int64(len(running))])
		if !time.Now().Before(end) {
			return
		}
	}
}

// compareAt looks the service up in all three ways. A request may fail, because the guarantees allow for retries.
func (r *healthRun) compareAt(n *node) {
	service, mesh := map[*modelInstance]verdict{}, map[*modelInstance]verdict{}
	for _, i := range r.instances {
		service[i], mesh[i] = i.verdicts()
	}
	if reply, err := n.process.Load().resolve("web.service.consul.", dns.TypeA); err == nil {
		r.compare("DNS at "+n.Name, addressesIn(reply), service)
	}
	for path, want := range map[string]map[*modelInstance]verdict{"/v1/health/service/web?passing": service, "/v1/health/connect/web?passing": mesh} {
		var listed []listedInstance
		if n.request("GET", path, "").decode(&listed) {
			r.compare(path+" at "+n.Name, addressesOf(listed), want)
		}
	}
}

func addressesIn(reply *dns.Msg) (addresses []string) {
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	return addresses
}

func (r *healthRun) compare(request string, addresses []string, want map[*modelInstance]verdict) {
	for _, i := range r.instances {
		r.verdicts[want[i]]++
		listed := slices.Contains(addresses, i.address)
		if want[i] == undecided || listed == (want[i] == mustBeListed) {
			continue
		}
		r.note("%s lists %s: %t", request, i.id, listed)
		r.Fatalf("%s lists %s (%s): %t, want %t\nthe catalog has:\n%s", request, i.id, i.modelDefinition, listed, !listed, r.checksOf(i.host))
	}
}

func (r *healthRun) checksOf(h *modelHost) string {
	var checks []struct{ CheckID, ServiceID, Status, Output string }
	r.observer().request("GET", "/v1/health/node/"+h.name, "").decode(&checks)
	var lines []string
	for _, c := range checks {
		lines = append(lines, fmt.Sprintf("%s of %q is %s: %.100s", c.CheckID, c.ServiceID, c.Status, c.Output))
	}
	return strings.Join(lines, "\n")
}
