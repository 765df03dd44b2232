package upgrade

import (
	"strings"

	"lictor/internal/quota"
)

// These predicates find the optional features that a datacenter uses.

// quotas applies if a quota matches.
func quotas(subject string, matches func(*quota.Quota) bool) predicate {
	return func(k *cluster) ([]string, error) {
		all, err := getFeature[[]quota.Quota](k, "0.3.0", "/v1/operator/quota")
		var names []string
		for _, q := range all {
			if matches(&q) {
				names = append(names, q.Name)
			}
		}
		return found(subject, names), err
	}
}

func hasWildcardPrefix(q *quota.Quota) bool {
	return strings.HasSuffix(q.KeyPrefix, "*") || strings.HasSuffix(q.ServicePrefix, "*")
}

func hasWriteRate(q *quota.Quota) bool { return q.MaxWriteRate > 0 }

func hasSizeLimit(q *quota.Quota) bool { return q.MaxBytes > 0 }

func isDefaultTokenQuota(q *quota.Quota) bool {
	return q.LimitsTokens() && (q.AccessorID == "" || q.AccessorID == "*")
}

func usesKVHistory(k *cluster) ([]string, error) {
	all, err := getFeature[[]struct{ Prefix string }](k, "0.2.0", "/v1/kv-history/settings")
	var prefixes []string
	for _, s := range all {
		prefixes = append(prefixes, s.Prefix)
	}
	return found("prefixes with KV history", prefixes), err
}

func usesExternalChecks(k *cluster) ([]string, error) {
	status, err := getFeature[struct{ Servers []struct{ Name string } }](k, "0.3.0", "/v1/operator/server-checks")
	var names []string
	for _, s := range status.Servers {
		names = append(names, s.Name)
	}
	return found("servers that run external checks", names), err
}

func usesClusterRegistration(k *cluster) ([]string, error) {
	triggers, err := services("services that are registered with the cluster", isClusterRegistered)(k)
	enabled := k.files != nil && k.files.ServerChecks.Registration.Enabled
	return append(triggers, foundIf(enabled, "cluster_registration in the configuration")...), err
}

func usesPeering(k *cluster) ([]string, error) {
	if !k.self.DebugConfig.PeeringEnabled && k.self.DebugConfig.ServerMode {
		return nil, nil
	}
	all, err := get[[]struct{ Name string }](k, "/v1/peerings", nil)
	var names []string
	for _, p := range all {
		names = append(names, p.Name)
	}
	return found("peerings", names), err
}

// usesSingletonWatches looks for their sessions, because agents do not show their watches.
func usesSingletonWatches(k *cluster) ([]string, error) {
	sessions, err := get[[]struct{ Name, Node string }](k, "/v1/session/list", nil)
	var nodes []string
	for _, s := range sessions {
		if s.Name == "Singleton watch" {
			nodes = append(nodes, s.Node)
		}
	}
	return found("nodes with a singleton watch", nodes), err
}
