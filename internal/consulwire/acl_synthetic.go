package consulwire

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/rpc"
)

// A Consul client compiles permissions itself, and ignores the grants that its version lacks. When it resolves a token or role,
// it therefore also gets a link to a synthetic policy for each of those. Such a policy is never stored or listed.

// syntheticPolicies returns an equivalent policy for each templated policy and node identity that the version lacks. The ID
// follows from the rules and datacenters, so all servers agree, and a client's cached copy is never outdated.
func syntheticPolicies(v consulversion.Version, g *aclstore.Grants) (policies []*aclstore.Policy) {
	_, lacking := g.SplitFor(v)
	for _, grant := range lacking {
		t := aclstore.FindTemplate(grant.TemplateName, grant.TemplateID)
		if t == nil {
			continue
		}
		if p, err := t.Preview(grant.TemplateVariables, grant.Datacenters); err == nil {
			p.ID = uuid.NewSHA1(uuid.Nil, p.Hash).String()
			policies = append(policies, p)
		}
	}
	return policies
}

// policyLinksForCaller returns the policy links of a token or role, followed by those to the synthetic policies that the caller needs.
func (a *Adapter) policyLinksForCaller(ctx context.Context, g *aclstore.Grants) []aclstore.Link {
	links := slices.Clip(g.Policies) // the row is shared
	if len(g.TemplatedPolicies)+len(g.NodeIdentities) == 0 {
		return links
	}
	for _, p := range syntheticPolicies(a.ClientVersion(rpc.SourceOf(ctx)), g) {
		links = append(links, aclstore.Link{ID: p.ID, Name: p.Name})
	}
	return links
}

// resolvablePolicies returns the policies that a token may resolve, by ID. It includes the synthetic policies for any version,
// because the server that sent the links may have judged the caller differently.
func resolvablePolicies(links *aclstore.TokenLinks) map[string]*aclstore.Policy {
	synthetic := syntheticPolicies(consulversion.Oldest, &links.Token.Grants)
	for _, role := range links.Roles {
		if role != nil {
			synthetic = append(synthetic, syntheticPolicies(consulversion.Oldest, &role.Grants)...)
		}
	}
	all := map[string]*aclstore.Policy{}
	for _, p := range synthetic {
		all[p.ID] = p
	}
	maps.Copy(all, links.Policies)
	return all
}
