package store

import (
	"strings"

	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// rulesIndex advances on every policy or role change. It is the index of results that depend on a token's links.
const rulesIndex = "acl-rules"

// Initialize creates the built-in policies and the anonymous token. With Token it also bootstraps ACLs.
type Initialize struct {
	Policies  []*Policy
	Anonymous *Token
	Token     *Token `msg:"Token,allownil"`
	// Once rejects the command if ACLs are already bootstrapped, unless Reset equals the bootstrap index.
	Once  bool
	Reset uint64
}

// Apply returns the management token if it created one.
func (b *Initialize) Apply(tx *state.Tx) (any, error) {
	if at := BootstrapIndex(tx); b.Once && at > 0 && (b.Reset == 0 || b.Reset != at) {
		return nil, errAlreadyBootstrapped(at)
	}
	for _, p := range b.Policies {
		if old := Policies.Get(tx, p.ID); old == nil || string(old.Hash) != string(p.Hash) {
			putPolicy(tx, *p)
		}
	}
	if Tokens.Get(tx, AnonymousID) == nil {
		putToken(tx, *b.Anonymous)
	}
	if b.Token == nil {
		return (*Token)(nil), nil
	}
	if Tokens.First(tx, "secret", state.Key(b.Token.SecretID)) != nil { // created by an earlier start
		if BootstrapIndex(tx) == 0 {
			bootstrapTable.Insert(tx, &BootstrapState{bootstrapKey, tx.Index()})
		}
		return (*Token)(nil), nil
	}
	bootstrapTable.Insert(tx, &BootstrapState{bootstrapKey, tx.Index()})
	return putToken(tx, *b.Token), nil
}

// BootstrapIndex returns the Raft index of the ACL bootstrap, or 0 if there has been none.
func BootstrapIndex(tx *state.Tx) uint64 {
	if b := bootstrapTable.Get(tx, bootstrapKey); b != nil {
		return b.Index
	}
	return 0
}

// SetPolicy creates or updates a policy.
type SetPolicy struct{ Policy Policy }

// Apply returns the stored policy. It fails if the name is taken.
func (s *SetPolicy) Apply(tx *state.Tx) (any, error) {
	if other := policyByName(tx, s.Policy.Name); other != nil && other.ID != s.Policy.ID {
		return nil, errorf("Invalid Policy: A Policy with Name %q already exists", s.Policy.Name)
	}
	return putPolicy(tx, s.Policy), nil
}

func putPolicy(tx *state.Tx, p Policy) *Policy {
	p.CreateIndex, p.ModifyIndex = tx.Index(), tx.Index()
	if old := Policies.Get(tx, p.ID); old != nil {
		p.CreateIndex = old.CreateIndex
	}
	Policies.Insert(tx, &p)
	tx.Touch(rulesIndex)
	return &p
}

func policyByName(tx *state.Tx, name string) *Policy {
	return Policies.First(tx, "name", state.Key(strings.ToLower(name)))
}

// DeletePolicy deletes a policy. Links to it stop having any effect.
type DeletePolicy struct{ ID string }

// Apply reports whether the row existed.
func (d *DeletePolicy) Apply(tx *state.Tx) (any, error) {
	old := Policies.Get(tx, d.ID)
	if old == nil {
		return false, nil
	}
	Policies.Delete(tx, old)
	tx.Touch(rulesIndex)
	return true, nil
}

// SetRole creates or updates a role.
type SetRole struct{ Role Role }

// Apply returns the stored role. It fails if the name is taken.
func (s *SetRole) Apply(tx *state.Tx) (any, error) {
	if other := roleByName(tx, s.Role.Name); other != nil && other.ID != s.Role.ID {
		return nil, errorf("Invalid Role: A Role with Name %q already exists", s.Role.Name)
	}
	return putRole(tx, s.Role), nil
}

func putRole(tx *state.Tx, r Role) *Role {
	r.CreateIndex, r.ModifyIndex = tx.Index(), tx.Index()
	if old := Roles.Get(tx, r.ID); old != nil {
		r.CreateIndex = old.CreateIndex
	}
	Roles.Insert(tx, &r)
	tx.Touch(rulesIndex)
	return &r
}

func roleByName(tx *state.Tx, name string) *Role {
	return Roles.First(tx, "name", state.Key(strings.ToLower(name)))
}

// DeleteRole deletes a role. Links to it stop having any effect.
type DeleteRole struct{ ID string }

// Apply reports whether the row existed.
func (d *DeleteRole) Apply(tx *state.Tx) (any, error) {
	old := Roles.Get(tx, d.ID)
	if old == nil {
		return false, nil
	}
	Roles.Delete(tx, old)
	tx.Touch(rulesIndex)
	return true, nil
}

// SetToken creates or updates a token.
type SetToken struct {
	Token  Token
	Create bool
	Login  bool // created by a login, so the auth method must still exist
}

// Apply returns the stored token. Creating fails if the accessor or secret is taken; updating fails if the token is
// missing.
func (s *SetToken) Apply(tx *state.Tx) (any, error) {
	old := tokenByAccessor(tx, s.Token.AccessorID)
	switch {
	case s.Create && old != nil:
		return nil, errorf("Invalid Token: AccessorID is already in use")
	case s.Create && Tokens.First(tx, "secret", state.Key(s.Token.SecretID)) != nil:
		return nil, errorf("Invalid Token: SecretID is already in use")
	case !s.Create && (old == nil || old.SecretID != s.Token.SecretID):
		return nil, errorf("Cannot find token %q", s.Token.AccessorID)
	case s.Login && AuthMethods.Get(tx, strings.ToLower(s.Token.AuthMethod)) == nil:
		return nil, errNoMethod(s.Token.AuthMethod)
	}
	return putToken(tx, s.Token), nil
}

// key returns the primary key: the accessor ID in lower case.
func (t *Token) key() string { return strings.ToLower(t.AccessorID) }

// tokenByAccessor looks up a token, ignoring letter case.
func tokenByAccessor(tx *state.Tx, accessor string) *Token {
	return Tokens.Get(tx, strings.ToLower(accessor))
}

func putToken(tx *state.Tx, t Token) *Token {
	t.CreateIndex, t.ModifyIndex = tx.Index(), tx.Index()
	if old := tokenByAccessor(tx, t.AccessorID); old != nil {
		t.CreateIndex = old.CreateIndex
	}
	Tokens.Insert(tx, &t)
	return &t
}

// DeleteTokens removes tokens.
type DeleteTokens struct{ AccessorIDs []string }

// Apply returns the number of tokens deleted.
func (d *DeleteTokens) Apply(tx *state.Tx) (any, error) {
	n := 0
	for _, id := range d.AccessorIDs {
		if old := tokenByAccessor(tx, id); old != nil {
			Tokens.Delete(tx, old)
			n++
		}
	}
	return n, nil
}

// SetAuthMethod creates or updates an auth method.
type SetAuthMethod struct{ Method AuthMethod }

// Apply returns the stored method. It fails if the type would change.
func (s *SetAuthMethod) Apply(tx *state.Tx) (any, error) {
	m := s.Method
	m.CreateIndex, m.ModifyIndex = tx.Index(), tx.Index()
	if old := AuthMethods.Get(tx, strings.ToLower(m.Name)); old != nil {
		if old.Type != m.Type {
			return nil, errMethodType
		}
		m.CreateIndex = old.CreateIndex
	}
	AuthMethods.Insert(tx, &m)
	return &m, nil
}

// DeleteAuthMethod deletes an auth method with its binding rules and tokens.
type DeleteAuthMethod struct{ Name string }

// Apply reports whether the row existed.
func (d *DeleteAuthMethod) Apply(tx *state.Tx) (any, error) {
	return deleteMethod(tx, d.Name, func(*Token) bool { return true }), nil
}

// SetBindingRule creates or updates a binding rule.
type SetBindingRule struct{ Rule BindingRule }

// Apply returns the stored rule. It fails if the auth method does not exist.
func (s *SetBindingRule) Apply(tx *state.Tx) (any, error) {
	r := s.Rule
	if AuthMethods.Get(tx, strings.ToLower(r.AuthMethod)) == nil {
		return nil, errorf("cannot find auth method with name %q", r.AuthMethod)
	}
	r.CreateIndex, r.ModifyIndex = tx.Index(), tx.Index()
	if old := BindingRules.Get(tx, r.ID); old != nil {
		r.CreateIndex = old.CreateIndex
	}
	BindingRules.Insert(tx, &r)
	return &r, nil
}

// DeleteBindingRule removes a binding rule.
type DeleteBindingRule struct{ ID string }

// Apply reports whether the row existed.
func (d *DeleteBindingRule) Apply(tx *state.Tx) (any, error) {
	old := BindingRules.Get(tx, d.ID)
	if old == nil {
		return false, nil
	}
	BindingRules.Delete(tx, old)
	return true, nil
}
