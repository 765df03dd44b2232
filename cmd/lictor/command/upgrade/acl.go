package upgrade

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"lictor/agent/config"
	"lictor/internal/acl"
)

// These predicates inspect ACL settings, policies and auth methods.

func lacksStrictPermissions(k *cluster) ([]string, error) {
	strict := k.files != nil && k.files.ACL.StrictPermissions
	return foundIf(k.settings.ACLsEnabled && !strict, "ACLs are enabled"), nil
}

// lacksRecoveryToken names all client agents unless the configuration is a client's, because it cannot see their tokens.
func lacksRecoveryToken(k *cluster) ([]string, error) {
	if !k.settings.ACLsEnabled {
		return nil, nil
	}
	if !k.settings.ServerMode {
		return foundIf(k.settings.ACLAgentRecoveryToken == "", "acl.tokens.agent_recovery is not set"), nil
	}
	members, err := k.members()
	var names []string
	for _, m := range members {
		if !m.IsServer() {
			names = append(names, m.Name)
		}
	}
	return found("ACLs are enabled, and these are client agents", names), err
}

// policies applies if the rules of a policy match. It skips the built-in policies.
func policies(subject string, matches func(k *cluster, rules string) bool) predicate {
	const builtinIDs = "00000000-0000-0000-0000-"
	type policy struct{ ID, Name, Rules string }
	return func(k *cluster) ([]string, error) {
		if !k.self.DebugConfig.ACLsEnabled {
			return nil, nil
		}
		list, listErr := get[[]policy](k, "/v1/acl/policies", nil)
		var ids, names []string
		for _, p := range list {
			if !strings.HasPrefix(p.ID, builtinIDs) {
				ids = append(ids, p.ID)
			}
		}
		all, err := getEach[policy](k, "/v1/acl/policy/", ids, nil)
		for _, p := range all {
			if matches(k, p.Rules) {
				names = append(names, p.Name)
			}
		}
		return found(subject, names), cmp.Or(listErr, err)
	}
}

func hasInvalidSyntax(_ *cluster, rules string) bool { return acl.ValidateRules(rules) != nil }

// parsedRules returns no rules for an invalid policy, which has a note of its own.
func parsedRules(text string) []acl.Rule {
	rules, _ := acl.ParseRules(text)
	return rules
}

// hidesNodes reports whether a policy denies a node, or under default deny grants services without granting all nodes.
func hidesNodes(k *cluster, text string) bool {
	services, allNodes := false, k.self.DebugConfig.ACLDefaultPolicy == "allow"
	for _, r := range parsedRules(text) {
		switch {
		case r.Resource == acl.Node && r.Level == acl.LevelDeny:
			return true
		case r.Resource == acl.Node && r.Prefix && r.Name == "":
			allNodes = true
		case r.Resource == acl.Service && r.Level != acl.LevelDeny:
			services = true
		}
	}
	return services && !allNodes
}

func deniesServiceOrNode(_ *cluster, text string) bool {
	return slices.ContainsFunc(parsedRules(text), func(r acl.Rule) bool {
		return r.Level == acl.LevelDeny && (r.Resource == acl.Service || r.Resource == acl.Node)
	})
}

const policyKeyword = `(?:(?:agent|event|key|node|query|service|session)(?:_prefix)?|acl|keyring|mesh|operator|peering|policy|intentions)`

var (
	keywordInPolicy = regexp.MustCompile(`(?i)(?:^|[\s{,])` + policyKeyword + `\s*[={"]|"` + policyKeyword + `"\s*[:=]`) // in HCL or JSON
	levelInPolicy   = regexp.MustCompile(`(?i)[=:]\s*"(?:read|list|write|deny)"`)
)

func hasCapitalizedKeyword(_ *cluster, rules string) bool {
	words := strings.Join(append(keywordInPolicy.FindAllString(rules, -1), levelInPolicy.FindAllString(rules, -1)...), "")
	return words != strings.ToLower(words)
}

func hasJWTMethodWithoutAudiences(k *cluster) ([]string, error) {
	type method struct {
		Name, Type string
		Config     struct {
			BoundAudiences   any
			OIDCDiscoveryURL string
		}
	}
	if !k.self.DebugConfig.ACLsEnabled {
		return nil, nil
	}
	list, listErr := get[[]method](k, "/v1/acl/auth-methods", nil)
	var jwt, names []string
	for _, m := range list {
		if m.Type == "jwt" {
			jwt = append(jwt, m.Name)
		}
	}
	all, err := getEach[method](k, "/v1/acl/auth-method/", jwt, nil)
	for _, m := range all {
		audiences, _ := m.Config.BoundAudiences.([]any)
		single, _ := m.Config.BoundAudiences.(string)
		if m.Name != "" && len(audiences) == 0 && single == "" && m.Config.OIDCDiscoveryURL == "" {
			names = append(names, m.Name)
		}
	}
	return found("JWT auth methods without BoundAudiences", names), cmp.Or(listErr, err)
}

func hasAutoConfigWithoutAudiences(k *cluster) ([]string, error) {
	return inFiles(k, "auto_config.authorization", firstRelease, func(c *config.Config) bool {
		a := c.Auto.Config.Authorization
		return a.Enabled && len(a.Static.Audiences) == 0 && a.Static.DiscoveryURL == ""
	})
}
