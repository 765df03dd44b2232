package store

import (
	"fmt"
	"slices"
	"strings"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// ImportPolicy imports a policy from a Consul snapshot. Invalid rules are kept: they fail closed, and LintPolicies logs them.
func ImportPolicy(tx *state.Tx, f consulsnap.Fields) error {
	p := &Policy{}
	f.Bytes("Hash")
	if err := f.Into(p); err != nil {
		return err
	}
	p.Adopt()
	if err := checkImport("policy", p.ID, p.Name, Policies.First(tx, "name", state.Key(strings.ToLower(p.Name))) != nil); err != nil {
		return err
	}
	Policies.Insert(tx, p)
	tx.Touch(rulesIndex)
	return nil
}

// Adopt prepares a policy from another product for the table. A built-in policy gets Lictor's rules.
func (p *Policy) Adopt() {
	p.ID = strings.ToLower(p.ID)
	for _, b := range builtin() {
		if b.ID == p.ID {
			p.Rules, p.Hash = b.Rules, hashOf(b)
		}
	}
}

// NormalizeLinks lowercases the IDs of links from Consul, which stores them as the client spelled them.
func (g *Grants) NormalizeLinks() {
	for _, links := range [][]Link{g.Policies, g.Roles} {
		for i := range links {
			links[i].ID = strings.ToLower(links[i].ID)
		}
	}
}

// ImportRole imports a role from a Consul snapshot.
func ImportRole(tx *state.Tx, f consulsnap.Fields) error {
	r := &Role{}
	f.Bytes("Hash")
	if err := f.Into(r); err != nil {
		return err
	}
	r.ID = strings.ToLower(r.ID)
	r.NormalizeLinks()
	if err := checkImport("role", r.ID, r.Name, Roles.First(tx, "name", state.Key(strings.ToLower(r.Name))) != nil); err != nil {
		return err
	}
	Roles.Insert(tx, r)
	tx.Touch(rulesIndex)
	return nil
}

// ImportToken imports a token from a Consul snapshot and upgrades it if it is a legacy token. A management token marks ACLs as
// bootstrapped.
func ImportToken(tx *state.Tx, f consulsnap.Fields) error {
	f.Bytes("Hash")
	if err := f.Times("CreateTime", "ExpirationTime"); err != nil {
		return err
	}
	t := &Token{}
	if err := f.Into(t); err != nil {
		return err
	}
	t.NormalizeLinks()
	policy, err := upgradeLegacyToken(tx, t, f.String("Type"), f.String("Rules"))
	if err != nil {
		return fmt.Errorf("%w legacy token %q (%q): %w", consulsnap.ErrNotSupported, t.AccessorID, t.Description, err)
	}
	if err := checkImport("token", t.key(), t.SecretID, Tokens.First(tx, "secret", state.Key(t.SecretID)) != nil); err != nil {
		return err
	}
	Tokens.Insert(tx, t)
	if slices.ContainsFunc(t.Policies, func(l Link) bool { return l.ID == globalManagementID }) && BootstrapIndex(tx) == 0 {
		bootstrapTable.Insert(tx, &BootstrapState{bootstrapKey, tx.Index()})
	}
	if policy != "" {
		return fmt.Errorf("%w legacy token %q (%q): its rules are now policy %q", consulsnap.ErrChanged, t.AccessorID, t.Description, policy)
	}
	return nil
}

// ImportIndex imports the ACL bootstrap index and ignores other index rows. Without it, a cluster whose bootstrap token was
// deleted could be bootstrapped again.
func ImportIndex(tx *state.Tx, f consulsnap.Fields) error {
	if at := f.Uint("Value"); at > 0 && f.String("Key") == "acl-token-bootstrap" {
		bootstrapTable.Insert(tx, &BootstrapState{bootstrapKey, at})
	}
	return nil
}

// ImportAuthMethod imports an auth method from a Consul snapshot. Unsupported types are skipped.
func ImportAuthMethod(tx *state.Tx, f consulsnap.Fields) error {
	m := &AuthMethod{}
	if err := f.Into(m); err != nil {
		return err
	}
	if m.Name == "" || AuthMethods.Get(tx, strings.ToLower(m.Name)) != nil {
		return fmt.Errorf("%w: auth method with a missing or duplicate name: %q", consulsnap.ErrDamaged, m.Name)
	}
	if !slices.Contains([]string{"aws-iam", "jwt", "kubernetes", "oidc"}, m.Type) {
		return fmt.Errorf("%w auth method %q: unknown type %q", consulsnap.ErrNotSupported, m.Name, m.Type)
	}
	m.assignLoginKey(nil)
	AuthMethods.Insert(tx, m)
	return nil
}

// ImportBindingRule imports a binding rule from a Consul snapshot.
func ImportBindingRule(tx *state.Tx, f consulsnap.Fields) error {
	r := &BindingRule{}
	if err := f.Into(r); err != nil {
		return err
	}
	r.ID = strings.ToLower(r.ID)
	if err := checkImport("binding rule", r.ID, r.AuthMethod, BindingRules.Get(tx, r.ID) != nil); err != nil {
		return err
	}
	BindingRules.Insert(tx, r)
	return nil
}

// checkImport rejects invalid IDs and missing or duplicate names. The error omits the name, which for a token is its
// secret.
func checkImport(kind, id, name string, exists bool) error {
	if !uuidPattern.MatchString(id) || name == "" || exists {
		return fmt.Errorf("%w: %s %q has an invalid ID or a missing or duplicate name", consulsnap.ErrDamaged, kind, id)
	}
	return nil
}
