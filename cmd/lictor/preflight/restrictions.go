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

// These notes are about restrictions that are written like a pattern. Both lists have them.

func literalDeniesNote() Note {
	return Note{ID: "literal-denies", Area: acls, When: Before, Risk: Exposure, Blocking: true, applies: hasLiteralRestrictions,
		Text: "If a deny of a policy or an intention, or a `read` below a wider `write`, looks like a pattern but stays literal, it may protect nothing. " +
			"Rewrite the rule as the check says. Until then, the servers refuse other changes to that policy's rules, and `apply -validate` refuses its file."}
}

func prefixPatternsNote() Note {
	return Note{ID: "prefix-patterns", Area: agents, When: Before, Risk: Exposure, Blocking: true, applies: configuresPatterns,
		Text: "If a blocked endpoint, an exclusion of `kv_replication` or a rule of `prefix_filter` ends in `*`, it now covers that prefix. " +
			"So does a blocked endpoint without its first slash. " +
			"With any other pattern in an endpoint, an exclusion or a deny of a server's bootstrap intentions, the agent does not start. " +
			"Write the prefixes, and **delete the copies of keys that were meant to be excluded,** because they stay."}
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
	triggers := found(subject, self.DebugConfig.patterns())
	if k.running.ServerMode { // a client agent ignores those entries
		triggers = append(triggers, literalDenies("the bootstrap intentions", self.DebugConfig.ConfigEntryBootstrap)...)
	}
	return triggers, err
}

// hasLiteralRestrictionsOrHistory does not block on a prefix of KV history alone, because keys can have such names.
func hasLiteralRestrictionsOrHistory(k *Cluster) ([]string, error) {
	restrictions, restrictionsErr := hasLiteralRestrictions(k)
	prefixes, err := hasHistoryPatterns(k)
	err = cmp.Or(restrictionsErr, err)
	switch {
	case len(restrictions) > 0:
		return append(restrictions, prefixes...), err
	case err != nil || len(prefixes) == 0:
		return nil, err
	}
	return prefixes, errUndecided
}

// hasHistoryPatterns skips a prefix whose corrected form has history, because the CLI cannot disable one that starts with a slash.
func hasHistoryPatterns(k *Cluster) ([]string, error) {
	settings, err := Get[[]struct{ Prefix string }](k, "/v1/kv-history/settings", nil)
	if reason.Is(err, reason.NeedsLictor) { // the servers run Consul
		return nil, nil
	}
	enabled := map[string]bool{}
	for _, s := range settings {
		enabled[s.Prefix] = true
	}
	var prefixes []string
	for _, s := range settings {
		corrected := strings.TrimRight(strings.TrimLeft(s.Prefix, "/"), "*")
		if !enabled[corrected] {
			prefixes = append(prefixes, s.Prefix)
		}
	}
	return found("prefixes of KV history", prefixes), err
}

func ifKubernetesSync(k *Cluster) ([]string, error) {
	nodes, err := Get[[]struct{ Node string }](k, "/v1/catalog/nodes", url.Values{"node-meta": {"external-source:kubernetes"}})
	return ifUsed(len(nodes) > 0, err)
}
