package upgrade

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"

	"lictor/catalog"
	"lictor/catalog/checkrule"
)

// These predicates inspect nodes, services and checks. The servers filter the rows wherever every release has a selector for it.

// Filters for service instances.
const (
	isSidecar           = `ServiceKind == "connect-proxy"`
	isWeighted          = `ServiceWeights.Passing != 1 or ServiceWeights.Warning != 1`
	isClusterRegistered = `Node == "_cluster"`
	exposesChecks       = `ServiceProxy.Expose.Checks == true`
	hasLANAddress       = `"lan_ipv4" in ServiceTaggedAddresses or "lan_ipv6" in ServiceTaggedAddresses`
)

// serviceNames returns the sorted names of the services that have an instance that matches the filter.
func (k *cluster) serviceNames(filter string) ([]string, error) {
	tags, err := get[map[string][]string](k, "/v1/catalog/services", url.Values{"filter": {filter}})
	return slices.Sorted(maps.Keys(tags)), err
}

// services applies if an instance matches the filter.
func services(subject, filter string) predicate {
	return func(k *cluster) ([]string, error) {
		names, err := k.serviceNames(filter)
		return found(subject, names), err
	}
}

type instance struct {
	Node, Address, ServiceID, ServiceAddress string
	ServiceTaggedAddresses                   map[string]struct{ Address string }
	ServiceProxy                             struct {
		Config          map[string]any
		EnvoyExtensions []catalog.EnvoyExtension
	}
}

// instances returns "NODE/ID" for the instances that match both the filter and the function. It reads one service at a time.
func (k *cluster) instances(filter string, matches func(instance) bool) (ids []string, err error) {
	names, listErr := k.serviceNames(filter)
	all, err := getEach[[]instance](k, "/v1/catalog/service/", names, url.Values{"filter": {filter}})
	for _, i := range slices.Concat(all...) {
		if matches(i) {
			ids = append(ids, i.Node+"/"+i.ServiceID)
		}
	}
	return ids, cmp.Or(listErr, err)
}

// replacesAddress reports whether DNS now returns a tagged address instead of the registered one.
func replacesAddress(registered, ipv4, ipv6 string) bool {
	tagged := cmp.Or(ipv4, ipv6)
	if address, err := netip.ParseAddr(registered); err == nil && address.Unmap().Is4() {
		tagged = ipv4
	} else if err == nil {
		tagged = ipv6
	}
	return tagged != "" && tagged != registered
}

func hasNodesWithOtherLANAddress(k *cluster) ([]string, error) {
	nodes, err := get[[]struct {
		Node, Address   string
		TaggedAddresses map[string]string
	}](k, "/v1/catalog/nodes", nil)
	var names []string
	for _, n := range nodes {
		if replacesAddress(n.Address, n.TaggedAddresses["lan_ipv4"], n.TaggedAddresses["lan_ipv6"]) {
			names = append(names, n.Node)
		}
	}
	return found("nodes whose tagged address differs", names), err
}

func hasInstancesWithOtherLANAddress(k *cluster) ([]string, error) {
	ids, err := k.instances(hasLANAddress, func(i instance) bool {
		return replacesAddress(cmp.Or(i.ServiceAddress, i.Address), i.ServiceTaggedAddresses["lan_ipv4"].Address, i.ServiceTaggedAddresses["lan_ipv6"].Address)
	})
	return found("instances whose tagged address differs", ids), err
}

type healthCheck struct {
	Node, CheckID, Type, Output string
	Definition                  struct {
		H2PING       string
		H2PingUseTLS bool
	}
}

// checks applies if a health check matches both the filter and the function.
func checks(subject, filter string, matches func(healthCheck) bool) predicate {
	return func(k *cluster) ([]string, error) {
		all, err := get[[]healthCheck](k, "/v1/health/state/any", url.Values{"filter": {filter}})
		var ids []string
		for _, c := range all {
			if matches(c) {
				ids = append(ids, c.Node+"/"+c.CheckID)
			}
		}
		return found(subject, ids), err
	}
}

// Filters for health checks. A catalog registration can omit the type.
const (
	mayBeH2PING      = `Type == "h2ping" or (Type == "" and CheckID != "serfHealth")`
	mayShowURLSecret = `Output matches "://[^ ]*[@?]" or (Type == "http" and Output == "")`
	hasDockerType    = `Type == "docker"`
)

func isPlaintextH2PING(c healthCheck) bool {
	return c.Definition.H2PING != "" && !c.Definition.H2PingUseTLS
}

func isDockerCheck(c healthCheck) bool { return c.Type == "docker" }

var urlInOutput = regexp.MustCompile(`\w+://[^\s"]+`)

func showsURLSecret(c healthCheck) bool {
	return slices.ContainsFunc(urlInOutput.FindAllString(c.Output, -1), func(address string) bool { return checkrule.RedactURL(address) != address })
}

// hasSecretInCheckURL relies on the output, because the catalog lacks the URL of an agent's check. Agents can delay or discard output.
func hasSecretInCheckURL(k *cluster) ([]string, error) {
	triggers, err := checks("checks with credentials in their output", mayShowURLSecret, showsURLSecret)(k)
	silent, _ := checks("HTTP checks without output in the catalog", mayShowURLSecret, func(c healthCheck) bool { return c.Output == "" })(k)
	if err == nil && len(silent) > 0 {
		err = errors.New(silent[0])
	}
	return triggers, err
}
