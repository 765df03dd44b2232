package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Features that other features or faults refer to.
const (
	federation          = "federation"
	kvHistory           = "KV history"
	clusterRegistration = "cluster registration"
	balancedApps        = "applications behind a load balancer"
	sizeQuotas          = "size quotas"
	rateQuotas          = "rate quotas with a flooding tenant"
	defaultQuota        = "a default quota"
	rollbacks           = "prefix rollbacks"
	meshCA              = "CA rotations with Vault"
	singletonTokens     = "singleton watches with tenant tokens"
)

// features are drawn for each seed. A row comes after the rows that it needs.
var features = []feature{
	{name: "core", percent: 100, settings: coreSettings, setUp: (*simulation).setUpCore, operations: coreOperations,
		clients: []func(*client){(*client).watchElections, (*client).makeProgress, (*client).watchDiscovery, (*client).watchKeys, (*client).watchKeys,
			(*client).holdLocks, (*client).revokeAccess, (*client).revokeAccess, (*client).triggerSingleton, (*client).diagnose}},
	{name: "applications on agents", percent: 100, setUp: func(s *simulation) { s.addApplications(agentTTL, agentTTL, agentTTL, agentTCP) }},
	{name: meshCA, percent: 30, setUp: (*simulation).setUpCA, clients: []func(*client){(*client).manageCA},
		operations: []operation{{"request a leaf certificate", 3, (*client).requestLeaf}}},
	{name: federation, percent: 10, settings: federationSettings},
	{name: "prepared queries", percent: 50, setUp: (*simulation).setUpQueries, operations: []operation{{"execute a query", 4, (*client).executeQuery}}},
	{name: "verification and snapshots", percent: 50, clients: []func(*client){(*client).verifyAndSave}},
	{name: kvHistory, percent: 50, setUp: (*simulation).setUpKVHistory, operations: []operation{{"read a key's history", 3, (*client).readKeyHistory}}},
	{name: clusterRegistration, percent: 50, settings: balancerSettings, setUp: (*simulation).setUpBalancer,
		clients: []func(*client){(*client).probeBalancerMembers}, operations: []operation{{"send a heartbeat to the cluster", 2, (*client).heartbeat}}},
	{name: "applications with external checks", percent: 40, setUp: func(s *simulation) { s.addApplications(externalTCP, externalTCP, externalTCP) }},
	{name: sizeQuotas, percent: 50, setUp: (*simulation).setUpSizeQuotas, clients: []func(*client){(*client).fillSizeQuotas}},
	{name: rateQuotas, percent: 25, setUp: (*simulation).setUpRateQuota, clients: []func(*client){(*client).flood}},
	{name: defaultQuota, percent: 15, settings: onEveryAgent(fmt.Sprintf(`acl { tokens { dns = %q } }`, dnsToken)),
		setUp: (*simulation).setUpDefaultQuota, clients: []func(*client){(*client).floodDNS}},
	{name: rollbacks, percent: 35, needs: kvHistory, clients: []func(*client){(*client).damageAndRollBack}},
	{name: balancedApps, percent: 40, needs: clusterRegistration,
		setUp: func(s *simulation) {
			s.addApplications(clusterTTL, clusterTTL, clusterTTL, clusterTTL, clusterTTL, clusterTCP)
		}},
	{name: "locks behind a load balancer", percent: 10, needs: clusterRegistration, clients: []func(*client){(*client).holdLocksBehindBalancer}},
	{name: "allowed_cidrs that differ", percent: 10, settings: onOneServer("", `external_checks { allowed_cidrs = ["198.19.0.0/16"] }`),
		setUp: func(s *simulation) { s.addApplications(remoteTCP, remoteTCP, remoteTCP) }},
	{name: "health history off on one server", percent: 10, setUp: (*simulation).disableHistoryOnOneServer},
	{name: "a full health history", percent: 10, settings: onEveryAgent(`health_history { max_bytes = 131072 }`),
		operations: []operation{{"run a short-lived job", 6, (*client).runJob}}},
	{name: singletonTokens, percent: 15, setUp: (*simulation).setUpSingletonTokens},
}

// A feature is a part of the product that a seed turns on, with the clients that use it and check its guarantees.
type feature struct {
	name    string
	percent int    // of the seeds that have it
	needs   string // another feature, which it turns on

	settings   func(rng *rand.Rand) agentSettings
	setUp      func(s *simulation) // runs before the first fault
	operations []operation         // for the clients that send random requests
	clients    []func(c *client)   // each runs in its own goroutine until the workload ends
}

// agentSettings returns the HCL for the agent with a name.
type agentSettings func(agent string) string

// A plan is what a seed draws before the cluster starts.
type plan struct {
	seed     uint64
	features []feature
	settings []agentSettings
	faults   []fault
}

// newPlan draws the features. The first seed of a group has all of them, and a seed has those that its faults need.
func newPlan(seed uint64, all bool) *plan {
	p := &plan{seed: seed}
	rng := rand.New(rand.NewPCG(seed, 1))
	share := shareOfFaults(seed)
	wanted := map[string]bool{}
	for _, f := range share {
		wanted[f.needs] = true
	}
	wanted[federation] = wanted[federation] || seed%(2*groupSize) == enrolledSeed
	for _, f := range slices.Backward(features) {
		if rng.IntN(100) < f.percent || wanted[f.name] || seed%groupSize == 0 || all {
			p.features = append(p.features, f)
			wanted[f.needs] = true
		}
	}
	slices.Reverse(p.features)
	if seed%groupSize == enrolledSeed && !all {
		p.features = append(p.features, enrolled)
	}
	for _, f := range p.features {
		if f.settings != nil {
			p.settings = append(p.settings, f.settings(rng))
		}
	}
	p.faults = slices.DeleteFunc(share, func(f fault) bool { return !p.allows(f) })
	return p
}

func (p *plan) has(name string) bool {
	return slices.ContainsFunc(p.features, func(f feature) bool { return f.name == name })
}

func (p *plan) allows(f fault) bool { return f.needs == "" || p.has(f.needs) }

func (p *plan) datacenters() []string {
	if p.has(federation) {
		return []string{primary, "dc2"}
	}
	return []string{primary}
}

// config returns an agent's HCL.
func (p *plan) config(agent string) []string {
	var fragments []string
	for _, settings := range p.settings {
		fragments = append(fragments, settings(agent))
	}
	if p.has(enrolled.name) { // enrollment supplies both
		fragments = append(fragments, fmt.Sprintf(`primary_datacenter = %q acl { tokens { replication = "" } }`, agent[:len(primary)]))
	}
	return fragments
}

func (p *plan) String() string {
	var names []string
	for _, f := range p.features {
		names = append(names, f.name)
	}
	return strings.Join(names, ", ")
}

// command returns the command that repeats the seed.
func (p *plan) command() string {
	if len(p.features) == len(features) && p.has(federation) {
		return fmt.Sprintf("make simulate SEED=%d ALL_FEATURES=1", p.seed)
	}
	return fmt.Sprintf("make simulate SEED=%d", p.seed)
}

func onEveryAgent(hcl string) func(*rand.Rand) agentSettings {
	return func(*rand.Rand) agentSettings { return func(string) string { return hcl } }
}

// onOneServer gives a random server of the primary datacenter one setting, and all other agents another.
func onOneServer(hcl, others string) func(*rand.Rand) agentSettings {
	return func(rng *rand.Rand) agentSettings {
		server := fmt.Sprint("dc1-s", 1+rng.IntN(3))
		return func(agent string) string {
			if agent == server {
				return hcl
			}
			return others
		}
	}
}

// coreSettings mostly uses the default Raft timing. Snapshots are frequent and logs often short, so that servers restart from
// snapshots and install them. The limits differ between agents.
func coreSettings(rng *rand.Rand) agentSettings {
	multiplier := pick(rng, []int{1, 5, 5})
	return func(string) string {
		return fmt.Sprintf(`primary_datacenter = "dc1" log_level = "info" performance { raft_multiplier = %d }
			raft_snapshot_threshold = %d raft_snapshot_interval = "5s" raft_trailing_logs = %d
			external_checks { enabled = true allowed_cidrs = ["192.0.2.0/24", "198.18.0.0/16"] }
			locality { region = "r" zone = "z" }
			dns_config { use_weights = true prefer_locality = true allow_stale = %t }
			acl { enabled = true default_policy = "deny" token_ttl = %q tokens { initial_management = %[6]q agent = %[6]q default = %[6]q } }`,
			multiplier, pick(rng, []int{64, 256}), pick(rng, []int{32, 512, 10000, 10000}), rng.IntN(4) > 0, pick(rng, []string{"30s", "5s"}), managementToken)
	}
}

func federationSettings(rng *rand.Rand) agentSettings {
	return onEveryAgent(fmt.Sprintf(`acl { enable_token_replication = %t tokens { replication = %q } }`, rng.IntN(2) == 0, managementToken))(rng)
}
