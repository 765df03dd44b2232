package preflight

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
	"lictor/internal/mesh/configentry"
)

// These notes are about restrictions that are written like a pattern, and about where a token goes. Both lists have them.

func literalDeniesNote() Note {
	return Note{ID: "literal-denies", Area: acls, When: Before, Risk: Exposure, Blocking: true, applies: hasLiteralRestrictions,
		Text: "If a deny of a policy or an intention, or a `read` below a wider `write`, looks like a pattern but stays literal, it may protect nothing. " +
			"The same holds for a deny of a header value with white space around it. " +
			"Rewrite the rule as the check says. It stays stored, but other changes to that policy's rules, and new rules of this kind, are refused."}
}

func prefixPatternsNote() Note {
	return Note{ID: "prefix-patterns", Area: agents, When: Before, Risk: Exposure, Blocking: true, applies: configuresPatterns,
		Text: "If a blocked endpoint, an exclusion of `kv_replication` or a rule of `prefix_filter` ends in `*`, it now covers that prefix. " +
			"So does a blocked endpoint without its first slash. " +
			"The agent does not start with any other `*` in an endpoint or exclusion, " +
			"or with a pattern, or white space around a header value, in the deny of a bootstrap intention. " +
			"Write the prefixes, and **delete the copies of keys that were meant to be excluded,** because they stay."}
}

func httpsPortsNote() Note {
	return Note{ID: "https-ports", Area: programs, When: Before, Risk: Refusal,
		Text: "If the CLI or `lictor-k8s` uses plain HTTP on port 443, or on 8443 or 8501 while it has a TLS setting such as `CONSUL_CACERT` or the CA of an enrolled host, " +
			"put `http://` before the address. Do the same for a plaintext `-grpc-addr` on port 443, or on 8503 with a CA."}
}

func redirectsNote() Note {
	return Note{ID: "redirects", Area: programs, When: Before, Risk: Refusal,
		Text: "If a proxy redirects the CLI to another host, or from HTTPS to HTTP, use the final address. Requests with a token no longer follow such a redirect."}
}

func hasLiteralRestrictions(k *Cluster) ([]string, error) {
	triggers, policiesErr := denies(literal)(k)
	forms, err := entries[configentry.Form](k, configentry.ServiceIntentions)
	return append(triggers, literalDenies("the intentions", forms)...), cmp.Or(policiesErr, err)
}

// literalDenies skips an entry with a field of a later Consul, which the trial import reports.
func literalDenies(subject string, forms []configentry.Form) (triggers []string) {
	for _, form := range forms {
		e, err := configentry.Parse(form)
		if err != nil {
			continue
		}
		for _, deny := range configentry.LiteralDenies(e) {
			triggers = append(triggers, fmt.Sprintf("%s of %q: %s", subject, e.Name, deny))
		}
	}
	return triggers
}

// prefixSettings are those of a running agent, in which the previous release and Consul keep each prefix as it is written.
type prefixSettings struct {
	HTTPBlockEndpoints   []string
	KVReplication        []struct{ Prefixes []struct{ Exclude []string } }
	Telemetry            struct{ AllowedPrefixes, BlockedPrefixes []string }
	ConfigEntryBootstrap []configentry.Form
}

func (s *prefixSettings) patterns() (patterns []string) {
	for _, path := range s.HTTPBlockEndpoints {
		if strings.Contains(path, "*") || (path != "" && path[0] != '/') {
			patterns = append(patterns, path)
		}
	}
	for _, source := range s.KVReplication {
		for _, p := range source.Prefixes {
			patterns = append(patterns, withWildcard(p.Exclude)...)
		}
	}
	return append(patterns, endingInWildcard(slices.Concat(s.Telemetry.AllowedPrefixes, s.Telemetry.BlockedPrefixes))...)
}

func withWildcard(prefixes []string) []string {
	return slices.DeleteFunc(slices.Clone(prefixes), func(prefix string) bool { return !strings.Contains(prefix, "*") })
}

func endingInWildcard(prefixes []string) []string {
	return slices.DeleteFunc(slices.Clone(prefixes), func(prefix string) bool { return !strings.HasSuffix(prefix, "*") })
}

// configuresPatterns prefers the files. Those with a pattern that no prefix stands for do not load, on which the caller blocks.
func configuresPatterns(k *Cluster) ([]string, error) {
	const subject = "prefixes that are written like a pattern"
	if k.Files != nil {
		return found(subject, k.Files.Config.WidenedPrefixes()), nil
	}
	self, err := Get[struct{ DebugConfig prefixSettings }](k, apiclient.SelfPath, nil)
	settings := &self.DebugConfig
	return append(found(subject, settings.patterns()), literalDenies("the bootstrap intentions", settings.ConfigEntryBootstrap)...), err
}

func hasHistoryPatterns(k *Cluster) ([]string, error) {
	settings, err := Get[[]struct{ Prefix string }](k, "/v1/kv-history/settings", nil)
	if reason.Is(err, reason.NeedsLictor) { // the servers run Consul
		return nil, nil
	}
	var prefixes []string
	for _, s := range settings {
		if strings.HasPrefix(s.Prefix, "/") || strings.HasSuffix(s.Prefix, "*") {
			prefixes = append(prefixes, s.Prefix)
		}
	}
	return found("prefixes of KV history", prefixes), err
}

// ifWatchesNeedTokens cannot see the watches of other agents, or any agent's environment.
func ifWatchesNeedTokens(k *Cluster) ([]string, error) { return ifUsed(k.hasACLs, nil) }

func ifKubernetesSync(k *Cluster) ([]string, error) {
	nodes, err := Get[[]struct{ Node string }](k, "/v1/catalog/nodes", url.Values{"node-meta": {"external-source:kubernetes"}})
	return ifUsed(len(nodes) > 0, err)
}
