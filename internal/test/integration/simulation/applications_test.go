package simulation

import (
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"lictor/internal/test/integration/testcluster"
)

// Applications use the timing of Spring Cloud Consul, which does not retry a heartbeat.
const (
	applicationTTL    = 30 * time.Second
	heartbeatInterval = 20 * time.Second
	checkInterval     = 10 * time.Second
	checkTimeout      = 2 * time.Second
	// checkDetection is the time for the two failures that make a TCP check critical.
	checkDetection = 2*checkInterval + checkTimeout
	// outageGrace is what a new leader adds to the TTLs of cluster registrations.
	outageGrace = 5 * time.Second
	// lossExtension is the most that the loss of agents behind the load balancer adds to a TTL.
	lossExtension = 2 * (applicationTTL + 20*time.Second)
	// checkHandover is the time for the checks of a failed server to move to another.
	checkHandover = 15 * time.Second
)

// A registry is where an application registers. It is also the name of its service.
type registry string

const (
	onAgent   registry = "on-agent"
	inCluster registry = "in-cluster" // through the load balancer
	inCatalog registry = "in-catalog" // on an external node
)

type applicationKind struct {
	registry registry
	ttl      bool   // it sends heartbeats; otherwise it has a TCP check
	network  string // the first half of its addresses
}

var (
	agentTTL    = applicationKind{onAgent, true, "198.18"}
	agentTCP    = applicationKind{onAgent, false, "198.18"}
	clusterTTL  = applicationKind{inCluster, true, "198.18"}
	clusterTCP  = applicationKind{inCluster, false, "198.18"}
	externalTCP = applicationKind{inCatalog, false, "198.18"}
	remoteTCP   = applicationKind{inCatalog, false, "198.19"}
)

// An application is one instance of a service. It knows whether it is really up, and publishes that as an expectation.
// Its addresses are NETWORK.number.N, and N grows when it moves.
type application struct {
	*client
	applicationKind
	number   int
	owner    *node // for onAgent
	token    string
	expected atomic.Pointer[expectation] // its address in discovery, or ""; nil if unknown

	incidentDue atomic.Bool // ends serve early, so that the next incident begins

	// Only the application's goroutine uses the fields below.
	moves         int
	listener      net.Listener
	verb          string // of its heartbeats: "pass", "fail", or "" for none
	nextHeartbeat time.Time
	undrain       string // the request that ends its latest maintenance mode
	unsettled     bool   // a change with an unknown outcome may still arrive
}

// checkRunners stands for the servers as the owner of network checks. It has an outage while a server loses packets to the targets.
var checkRunners = &node{Node: &testcluster.Node{Name: "check runners"}}

// incidents take an application out of service.
var incidents = []func(a *application){(*application).crash, (*application).crash, (*application).fail, (*application).drain, (*application).deregister}

func (s *simulation) addApplications(kinds ...applicationKind) {
	for _, kind := range kinds {
		a := &application{client: s.newClient(), applicationKind: kind, number: len(s.applications) + 1, token: managementToken}
		if kind.registry == onAgent {
			a.owner = pick(s.rng, s.owners())
		}
		if kind.registry != inCatalog && a.oneIn(2) {
			a.token = tenantToken
		}
		s.applications = append(s.applications, a)
	}
}

// startApplications returns once every application is in discovery, from when on it must stay there.
func (s *simulation) startApplications() {
	var starting atomic.Int64
	for _, a := range s.applications {
		starting.Add(1)
		s.clients.Go(func() {
			if a.comeUp() {
				a.serve(time.Second) // for the followers
				a.publish(healthyStays, a.address(), time.Now().Add(-propagationBound))
			}
			starting.Add(-1)
			a.live()
		})
	}
	s.await("the applications are up", func() error {
		if n := starting.Load(); n > 0 {
			return fmt.Errorf("%d are not", n)
		}
		return nil
	})
}

// live alternates between serving and incidents.
func (a *application) live() {
	for a.serve(between(a.rng, 5*time.Second, 150*time.Second)) {
		a.expected.Store(nil)
		a.incidentDue.Store(false)
		pick(a.rng, incidents)(a)
		a.serve(pick(a.rng, []time.Duration{5 * time.Second, 45 * time.Second, 75 * time.Second, 100 * time.Second}))
		for a.unsettled && a.outages.anyOpen() && a.serve(time.Second) {
		}
		a.comeUp()
	}
}

func (a *application) id() string { return fmt.Sprint("app-", a.number) }

func (a *application) address() string {
	return fmt.Sprintf("%s.%d.%d", a.network, a.number, 1+a.moves)
}

func (a *application) publish(g guarantee, address string, since time.Time) {
	a.expected.Store(a.expectation(g, address, since))
}

func (a *application) expectation(g guarantee, address string, since time.Time) *expectation {
	e := &expectation{guarantee: g, subject: fmt.Sprintf("the address of %s (%s)", a.id(), a.registry), want: address, since: since,
		bound: propagationBound, owner: a.owner}
	if a.owner == nil && !a.ttl && g == healthyStays {
		e.owner = checkRunners
	}
	e.irreversible = g == healthyStays && a.limited() // a quota may delay its return after an outage
	return e
}

// send sends a request the way the application's registry requires.
func (a *application) send(path, body string) response {
	path = withToken(path, a.token)
	switch a.registry {
	case onAgent:
		return a.owner.request("PUT", path, body)
	case inCluster:
		return a.balancer.request("PUT", path, body)
	}
	return a.workingAgent().request("PUT", path, body)
}

// limited reports whether a quota may delay the application's return to service.
func (a *application) limited() bool {
	return a.token == tenantToken && (a.has(rateQuotas) || a.has(defaultQuota))
}

// retry repeats a step, and keeps sending heartbeats meanwhile. Without an agent of its own, the bound includes the time for a
// predecessor with the same ID to expire, or for a check to move to another server.
func (a *application) retry(step string, bounded bool, try func() error) bool {
	e := expectation{guarantee: requestsSucceed, subject: a.id() + ": " + step, bound: propagationBound, owner: a.owner}
	switch {
	case !bounded:
		e.bound = time.Hour
	case a.registry != onAgent:
		e.timer = applicationTTL + outageGrace
		if a.registry == inCluster {
			e.balancer, e.extension = &a.balancer, lossExtension
		}
	case !a.ttl:
		e.bound += checkInterval
	}
	return a.insist(e, nil, func() error {
		a.heartbeatIfDue()
		return try()
	})
}

// change repeats a request until it succeeds, or finds the instance gone if it would take it out of service.
func (a *application) change(path, body string, outOfService bool) bool {
	a.history.remark("%s (%s): PUT %s", a.id(), a.registry, path)
	return a.retry(path, outOfService || !a.limited(), func() error {
		r := a.send(path, body)
		if r.status == http.StatusNotFound && outOfService {
			return nil
		}
		a.unsettled = a.unsettled || r.status == 0 || r.status >= 500
		return r.err()
	})
}

// comeUp registers the application as healthy, and waits until discovery has it.
func (a *application) comeUp() bool {
	a.expected.Store(nil)
	a.verb, a.unsettled = "", false
	if a.listener == nil {
		a.listener = a.listen(a.address() + ":80")
	}
	if !a.register() || (a.ttl && !a.report("pass")) || (a.undrain != "" && !a.change(a.undrain, "", false)) {
		return false
	}
	listed := a.retry("appear in discovery", !a.limited(), func() error {
		var instances []listedInstance
		r := a.workingAgent().request("GET", "/v1/health/service/"+string(a.registry)+"?passing", "")
		if !r.decode(&instances) || a.addressIn(addressesOf(instances)) != a.address() {
			return fmt.Errorf("not listed: %d %v", r.status, addressesOf(instances))
		}
		return nil
	})
	for a.unsettled && a.outages.anyOpen() && a.serve(time.Second) {
	}
	if listed {
		a.history.remark("%s is up at %s", a.id(), a.address())
		a.publish(healthyStays, a.address(), time.Now())
	}
	return listed
}

func (a *application) register() bool {
	check := fmt.Sprintf(`"TCP": "%s:80", "Interval": %q, "Timeout": %q`, a.address(), checkInterval, checkTimeout)
	if a.registry == onAgent { // the servers repeat a failed connection by themselves
		check += `, "FailuresBeforeCritical": 2`
	}
	if a.registry == inCatalog {
		return a.change("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": %q, "NodeMeta": {"external-node": "true"},
			"Service": {"ID": %[1]q, "Service": %[3]q, "Address": %[2]q, "Port": 80},
			"Check": {"CheckID": %[1]q, "ServiceID": %[1]q, "Definition": {%[4]s}}}`, a.id(), a.address(), a.registry, check), false)
	}
	if a.ttl {
		check = fmt.Sprintf(`"TTL": %q, "DeregisterCriticalServiceAfter": "1m"`, applicationTTL)
	}
	return a.change("/v1/agent/service/register", fmt.Sprintf(`{"ID": %q, "Name": %q, "Address": %q, "Port": 80, "Check": {"CheckID": %[1]q, %[4]s}}`,
		a.id(), a.registry, a.address(), check), false)
}

// report sends a new status until it is accepted. Later heartbeats repeat it.
func (a *application) report(verb string) bool {
	a.verb = ""
	ok := a.change("/v1/agent/check/"+verb+"/"+a.id(), "", verb == "fail")
	a.verb, a.nextHeartbeat = verb, time.Now().Add(heartbeatInterval)
	return ok
}

// serve sends heartbeats for a while, and reports whether the workload is still running. A snapshot restore ends it early unless
// the application is registered with the cluster, because a restore rewinds what was written through the catalog.
func (a *application) serve(d time.Duration) bool {
	restores := a.restores.Load()
	for end := time.Now().Add(d); time.Now().Before(end); a.heartbeatIfDue() {
		if !a.sleep(min(time.Second, time.Until(end))) {
			return false
		}
		if e := a.expected.Load(); e != nil && e.guarantee == healthyStays && a.incidentDue.Load() {
			break
		}
		if now := a.restores.Load(); now != restores && now%2 == 0 && a.registry != inCluster {
			break
		}
	}
	return true
}

func (a *application) heartbeatIfDue() {
	if a.verb == "" || time.Now().Before(a.nextHeartbeat) {
		return
	}
	a.nextHeartbeat = time.Now().Add(heartbeatInterval)
	r := a.send("/v1/agent/check/"+a.verb+"/"+a.id(), "")
	if !r.ok() {
		a.history.remark("%s: a heartbeat fails: %v", a.id(), r.err())
	}
	if a.verb == "pass" {
		a.require(staysRegistered, r.status != http.StatusNotFound, "the heartbeat of %s (%s) gets %v", a.id(), a.registry, r.err())
	}
}

// workingAgent returns an agent without a fault, if there is one.
func (a *application) workingAgent() *node {
	if working := a.nodesWhere(func(n *node) bool { return n.dc == primary && !a.outages.affected(n.Name, time.Now()) }); len(working) > 0 {
		return pick(a.rng, working)
	}
	return a.anyLocalAgent()
}

func (a *application) stopListening() {
	if a.listener != nil {
		a.listener.Close()
		a.listener = nil
	}
}

// crash stops the application without notice. It often returns at another address.
func (a *application) crash() {
	a.history.remark("%s (%s) crashes", a.id(), a.registry)
	a.verb = ""
	a.stopListening()
	a.expectDetection()
	a.moves += a.rng.IntN(2)
}

// expectDetection expects that the application's check notices that it has stopped responding.
func (a *application) expectDetection() {
	e := a.expectation(failedLeaves, "", time.Now())
	switch {
	case a.registry == onAgent && a.ttl:
		e.bound += applicationTTL
	case a.registry == onAgent:
		e.bound += checkDetection
	case a.ttl:
		e.timer, e.extension, e.balancer = applicationTTL+outageGrace, lossExtension, &a.balancer
	default:
		e.timer = checkHandover + checkDetection
	}
	a.expected.Store(e)
}

// fail makes the application report a failure, or fail its TCP check.
func (a *application) fail() {
	if !a.ttl {
		a.stopListening()
		a.expectDetection()
	} else if a.report("fail") {
		a.publish(failedLeaves, "", time.Now())
	}
}

func (a *application) drain() {
	path := "/v1/agent/service/maintenance/" + a.id() + "?enable="
	switch {
	case a.registry == inCatalog:
		path = "/v1/catalog/maintenance/" + a.id() + "?service=" + a.id() + "&enable="
	case a.registry == onAgent && a.oneIn(2):
		path = "/v1/catalog/maintenance/" + a.owner.Name + "?service=" + a.id() + "&enable="
	}
	a.undrain = path + "false"
	if a.change(path+"true", "", true) {
		a.publish(failedLeaves, "", time.Now())
	}
}

func (a *application) deregister() {
	path, body := "/v1/agent/service/deregister/"+a.id(), ""
	if a.registry == inCatalog {
		path, body = "/v1/catalog/deregister", fmt.Sprintf(`{"Node": %q}`, a.id())
	}
	a.verb = ""
	if a.change(path, body, true) {
		a.publish(failedLeaves, "", time.Now())
	}
}
