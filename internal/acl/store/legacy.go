package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// upgradeLegacyToken gives a token of Consul's pre-1.4 ACL system an accessor ID and an equivalent policy. It returns the name of
// the policy that replaces embedded rules, if any. Tokens with equal rules share a policy. Its ID is derived from the rules, so
// all datacenters agree on it.
func upgradeLegacyToken(tx *state.Tx, t *Token, tokenType, rules string) (string, error) {
	switch {
	case t.AccessorID != "":
	case t.SecretID == AnonymousSecret:
		t.AccessorID = AnonymousID
	case tokenType != "":
		t.AccessorID = uuid.NewString() // random, because a legacy secret may be guessable from its hash
	}
	switch {
	case len(t.Policies)+len(t.Roles)+len(t.ServiceIdentities) > 0:
		return "", nil
	case tokenType == "management":
		t.Policies = []Link{{globalManagementID, globalManagement}}
		t.setHash()
		return "", nil
	case rules == "":
		return "", nil
	}
	rules, err := translateLegacyRules(rules)
	if err != nil {
		return "", err
	}
	id := uuid.NewSHA1(uuid.Nil, []byte(rules)).String()
	p := &Policy{ID: id, Name: "legacy-" + id, Description: "Rules of an imported legacy token", Rules: rules}
	p.Hash = hashOf(p)
	p.CreateIndex, p.ModifyIndex = tx.Index(), tx.Index()
	Policies.Insert(tx, p)
	tx.Touch(rulesIndex)
	t.Policies = []Link{{p.ID, p.Name}}
	t.setHash()
	return p.Name, nil
}

// translateLegacyRules rewrites legacy rules, in which every name is a prefix, in the current syntax. It drops rules that have no
// effect in a legacy token, such as key_prefix and acl.
func translateLegacyRules(text string) (string, error) {
	rules, err := acl.ParseRules(text)
	if err != nil {
		return "", err
	}
	rules = slices.DeleteFunc(rules, func(r acl.Rule) bool {
		return r.Prefix || r.Resource == acl.ACL || r.Resource == acl.Mesh || r.Resource == acl.Peering
	})
	var out strings.Builder
	for i, r := range rules {
		switch r.Resource {
		case acl.Keyring, acl.Operator:
			fmt.Fprintf(&out, "%s = %q\n", r.Resource, r.Level)
			continue
		case acl.Service: // the parser always follows it with an intention rule
			fmt.Fprintf(&out, "service_prefix %q {\n  policy = %q\n", r.Name, r.Level)
		case acl.Intention:
			fmt.Fprintf(&out, "  intentions = %q\n}\n", r.Level)
		default:
			fmt.Fprintf(&out, "%s_prefix %q {\n  policy = %q\n}\n", r.Resource, r.Name, r.Level)
		}
		rules[i].Prefix = true
	}
	if parsed, err := acl.ParseRules(out.String()); err != nil || !slices.Equal(parsed, rules) {
		return "", errors.New("its rules contain a name that cannot be quoted in HCL")
	}
	return out.String(), nil
}
