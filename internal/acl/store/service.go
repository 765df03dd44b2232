package store

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/auth/jwt"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The methods.
var (
	BootstrapMethod         = rpc.Method[Bootstrap, *Token]{Name: "ACL.Bootstrap"}
	SetPolicyMethod         = rpc.Method[PolicyChange, *Policy]{Name: "ACL.PolicySet"}
	DeletePolicyMethod      = rpc.Method[ByID, bool]{Name: "ACL.PolicyDelete"}
	SetRoleMethod           = rpc.Method[RoleChange, *Role]{Name: "ACL.RoleSet"}
	DeleteRoleMethod        = rpc.Method[ByID, bool]{Name: "ACL.RoleDelete"}
	SetTokenMethod          = rpc.Method[TokenChange, *Token]{Name: "ACL.TokenSet"}
	CloneTokenMethod        = rpc.Method[Clone, *Token]{Name: "ACL.TokenClone"}
	DeleteTokenMethod       = rpc.Method[ByID, bool]{Name: "ACL.TokenDelete"}
	SetAuthMethodMethod     = rpc.Method[AuthMethodChange, *AuthMethod]{Name: "ACL.AuthMethodSet"}
	DeleteAuthMethodMethod  = rpc.Method[ByName, bool]{Name: "ACL.AuthMethodDelete"}
	SetBindingRuleMethod    = rpc.Method[BindingRuleChange, *BindingRule]{Name: "ACL.BindingRuleSet"}
	DeleteBindingRuleMethod = rpc.Method[ByID, bool]{Name: "ACL.BindingRuleDelete"}
	LoginMethod             = rpc.Method[Login, *Token]{Name: "ACL.Login"}
	StartOIDCMethod         = rpc.Method[OIDCStart, *OIDCAddress]{Name: "ACL.OIDCAuthURL", Repeatable: true}
	FinishOIDCMethod        = rpc.Method[OIDCCallback, *Token]{Name: "ACL.OIDCCallback"}
	LogoutMethod            = rpc.Method[struct{}, bool]{Name: "ACL.Logout"}
	ExplainMethod           = rpc.Method[ExplainRequest, *Explanation]{Name: "ACL.Explain", Anywhere: true, Repeatable: true}
	ResolveMethod           = rpc.Method[struct{}, *Resolution]{Name: "ACL.Resolve", Anywhere: true, Repeatable: true}
	ResolveGlobalMethod     = rpc.Method[ResolveGlobalRequest, *Resolution]{Name: "ACL.ResolveGlobal", Anywhere: true, Repeatable: true}
	ReplicationMethod       = rpc.Method[struct{}, *Replication]{Name: "ACL.ReplicationStatus", Repeatable: true}
)

// ResolveGlobalRequest names the datacenter in which the answer is to hold.
type ResolveGlobalRequest struct{ Datacenter string }

// ByID names a row.
type ByID struct{ ID string }

// Bootstrap asks for the first token of all rights. Secret is what it is to be; "" lets the server choose.
type Bootstrap struct{ Secret string }

// A PolicyChange makes a policy, or changes the one with its ID.
type PolicyChange struct{ Policy Policy }

// A RoleChange makes a role, or changes the one with its ID.
type RoleChange struct{ Role Role }

// A TokenChange makes a token, or changes the one with its accessor.
type TokenChange struct {
	Token  Token
	Create bool
}

// A Clone makes a token with the grants of another.
type Clone struct{ AccessorID, Description string }

// ByName names a row.
type ByName struct{ Name string }

// An AuthMethodChange makes an auth method, or changes the one with its name.
type AuthMethodChange struct{ Method AuthMethod }

// A BindingRuleChange makes a binding rule, or changes the one with its ID.
type BindingRuleChange struct{ Rule BindingRule }

// A Login asks for a token for who can prove something to an auth method.
type Login struct {
	AuthMethod  string
	BearerToken string
	Meta        map[string]string `msg:"Meta,allownil"`
}

// An Service answers the package's methods and queries on a server.
type Service struct {
	Log        state.Log
	Datacenter string
	Enabled    bool
	Defaults   acl.Defaults
	// Primary is the datacenter that owns policies, roles and all tokens but the local ones; "" is this one. TokenReplication tells
	// that those tokens are copied, as policies and roles are.
	Primary          string
	TokenReplication bool
	// ReplicationStatus tells how the copying goes on this server, of Copied in its order; nil where nothing is copied.
	ReplicationStatus func() replicator.Status
	// ResetIndex is what an operator has written to allow one more bootstrap; 0 is nothing. Forget removes that.
	ResetIndex      func() uint64
	ClearResetIndex func()
	// NoBootstrap refuses to bootstrap at all.
	NoBootstrap bool
	// Keys are the keys of issuers that auth methods fetch.
	Keys jwt.Keys
}

// require refuses who has not the access to ACLs, once it is known that there are any.
func (s *Service) require(az acl.Authorizer, access acl.Access) error {
	if !s.Enabled {
		return acl.ErrDisabled
	}
	return acl.Require(az, acl.ACL, "", access)
}

// read looks at the newest state.
func (s *Service) read(ctx context.Context) (*state.Tx, error) {
	if _, err := s.Log.Fresh(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	return s.Log.DB().Read().Unwatched(), nil
}

// apply makes a write and gives its answer as what it is.
func apply[R any](ctx context.Context, s *Service, cmd state.Command) (R, error) {
	var none R
	answer, err := s.Log.Apply(ctx, cmd)
	if err != nil {
		return none, err
	}
	return answer.(R), nil
}

// Initialize makes what is there from the beginning. Secret is the token of all rights that the configuration asks for; "" is
// none, as it is in other datacenters than the primary one. The leader calls it.
func (s *Service) Initialize(ctx context.Context, secret string) error {
	tx := s.Log.DB().Read().Unwatched()
	cmd := newInitialize(tx)
	if s.Primary != "" {
		secret = ""
	}
	there := Tokens.Get(tx, AnonymousID) != nil && len(cmd.Policies) == 0
	if secret != "" {
		if Tokens.First(tx, "secret", state.Key(secret)) == nil || BootstrapIndex(tx) == 0 {
			there = false
			cmd.Token = managementToken(secret, initialText)
		}
	}
	if there {
		return nil
	}
	_, err := s.Log.Apply(ctx, cmd)
	return err
}

// newInitialize makes what is missing of what is there from the beginning. Built-in policies keep the names that they were given.
func newInitialize(tx *state.Tx) *Initialize {
	b := &Initialize{Anonymous: &Token{AccessorID: AnonymousID, SecretID: anonymousSecret, Description: "Anonymous Token", CreateTime: acl.TimestampOf(time.Now())}}
	for _, p := range builtin() {
		old := Policies.Get(tx, p.ID)
		if old != nil && old.Rules == p.Rules {
			continue
		}
		if old != nil {
			p.Name = old.Name
		}
		p.Hash = hashOf(p)
		b.Policies = append(b.Policies, p)
	}
	b.Anonymous.seal()
	return b
}

// seal makes the token's hash.
func (t *Token) seal() {
	t.Hash = hashOf(struct {
		Description string
		Grants
	}{t.Description, t.Grants})
}

// seal makes the role's hash.
func (r *Role) seal() {
	r.Hash = hashOf(struct {
		Name, Description string
		Grants
	}{r.Name, r.Description, r.Grants})
}

// managementToken makes a token of all rights.
func managementToken(secret, description string) *Token {
	t := &Token{AccessorID: uuid.NewString(), SecretID: secret, Description: description, CreateTime: acl.TimestampOf(time.Now()),
		Grants: Grants{Policies: []Link{{ID: globalManagementID, Name: globalManagement}}}}
	t.seal()
	return t
}

// Bootstrap makes the first token of all rights: once, or once more after an operator has allowed that.
func (s *Service) Bootstrap(ctx context.Context, _ acl.Authorizer, b *Bootstrap) (*Token, error) {
	if !s.Enabled {
		return nil, acl.ErrDisabled
	}
	if s.Primary != "" {
		return nil, rpc.Errorf(rpc.PermissionDenied, "Permission denied: ACLs are bootstrapped in the primary datacenter %q", s.Primary)
	}
	if s.NoBootstrap {
		return nil, rpc.Errorf(rpc.PermissionDenied, "Permission denied: acl.msp_disable_bootstrap is set")
	}
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	cmd := newInitialize(tx)
	cmd.Once = true
	if s.ResetIndex != nil {
		cmd.Reset = s.ResetIndex()
	}
	if at := BootstrapIndex(tx); at > 0 && cmd.Reset != at { // nothing is written for it
		return nil, errBegun(at)
	}
	secret := uuid.NewString()
	if b.Secret != "" {
		if !uuidPattern.MatchString(b.Secret) {
			return nil, rpc.Errorf(rpc.Invalid, "invalid BootstrapSecret: it must be a UUID")
		}
		secret = b.Secret
	}
	cmd.Token = managementToken(secret, bootstrapText)
	t, err := apply[*Token](ctx, s, cmd)
	if err == nil && t == nil {
		err = rpc.Errorf(rpc.Invalid, "invalid BootstrapSecret: the secret is already in use")
	}
	if err != nil {
		return nil, err
	}
	if cmd.Reset != 0 && s.ClearResetIndex != nil {
		s.ClearResetIndex()
	}
	return shown(s.Log.DB().Read().Unwatched(), t), nil
}

// shown is a token as clients see it: links have the names of the moment, and those that lead nowhere are left out.
func shown(tx *state.Tx, t *Token) *Token {
	c := *t
	c.Grants = shownGrants(tx, &t.Grants)
	return &c
}

func shownGrants(tx *state.Tx, g *Grants) Grants {
	c := *g
	c.Policies, c.Roles = nil, nil
	for _, l := range g.Policies {
		if p := Policies.Get(tx, l.ID); p != nil {
			c.Policies = append(c.Policies, Link{p.ID, p.Name})
		}
	}
	for _, l := range g.Roles {
		if r := Roles.Get(tx, l.ID); r != nil {
			c.Roles = append(c.Roles, Link{r.ID, r.Name})
		}
	}
	return c
}

// SetPolicy makes or changes a policy.
func (s *Service) SetPolicy(ctx context.Context, az acl.Authorizer, c *PolicyChange) (*Policy, error) {
	if err := s.require(az, acl.Write); err != nil {
		return nil, err
	}
	p := c.Policy
	if err := checkPolicyName(p.Name); err != nil {
		return nil, err
	}
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	if p.ID == "" {
		p.ID = uuid.NewString()
	} else if p.ID, err = changedPolicy(tx, &p); err != nil {
		return nil, err
	}
	if _, err := acl.ParseRules(p.Rules); err != nil {
		return nil, refuse("%s", err)
	}
	if len(p.Datacenters) == 0 {
		p.Datacenters = nil
	}
	p.Hash = hashOf([]any{p.Name, p.Description, p.Rules, p.Datacenters})
	return apply[*Policy](ctx, s, &SetPolicy{p})
}

// changedPolicy looks at a change of a policy, and gives its ID as it is stored.
func changedPolicy(tx *state.Tx, p *Policy) (string, error) {
	if !uuidPattern.MatchString(p.ID) {
		return "", refuse("Invalid Policy: invalid UUID %q for ID", p.ID)
	}
	old := Policies.Get(tx, strings.ToLower(p.ID))
	if old == nil {
		return "", refuse("cannot find policy %s", p.ID)
	}
	for _, b := range builtin() {
		if b.ID == old.ID && p.Rules != old.Rules {
			return "", refuse("Changing the Rules for the builtin %s policy is not permitted", b.Name)
		}
		if b.ID == old.ID && len(p.Datacenters) > 0 {
			return "", refuse("Changing the Datacenters of the builtin %s policy is not permitted", b.Name)
		}
	}
	return old.ID, nil
}

func checkPolicyName(name string) error {
	switch {
	case name == "":
		return refuse("Invalid Policy: no Name is set")
	case len(name) >= 128:
		return refuse("Invalid Policy: invalid Name. Length must be greater than 0 and less than 128")
	case !policyName.MatchString(name):
		return refuse("Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed")
	}
	return nil
}

// DeletePolicy removes a policy, and answers whether it was there.
func (s *Service) DeletePolicy(ctx context.Context, az acl.Authorizer, q *ByID) (bool, error) {
	if err := s.require(az, acl.Write); err != nil {
		return false, err
	}
	if !uuidPattern.MatchString(q.ID) {
		return false, errLookup("policy")
	}
	for _, b := range builtin() {
		if b.ID == strings.ToLower(q.ID) {
			return false, refuse("Delete operation not permitted on the builtin %s policy", b.Name)
		}
	}
	return apply[bool](ctx, s, &DeletePolicy{strings.ToLower(q.ID)})
}

// SetRole makes or changes a role.
func (s *Service) SetRole(ctx context.Context, az acl.Authorizer, c *RoleChange) (*Role, error) {
	if err := s.require(az, acl.Write); err != nil {
		return nil, err
	}
	r := c.Role
	switch {
	case r.Name == "":
		return nil, refuse("Invalid Role: no Name is set")
	case !roleName.MatchString(r.Name):
		return nil, refuse("Invalid Role: invalid Name. Only alphanumeric characters, '-' and '_' are allowed")
	case len(r.Roles) > 0:
		return nil, refuse("Invalid Role: a role cannot hold other roles")
	}
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	if r.ID == "" {
		r.ID = uuid.NewString()
	} else {
		if !uuidPattern.MatchString(r.ID) {
			return nil, errLookup("role")
		}
		old := Roles.Get(tx, strings.ToLower(r.ID))
		if old == nil {
			return nil, refuse("cannot find role %s", r.ID)
		}
		r.ID = old.ID
	}
	if err := settle(tx, &r.Grants, "role"); err != nil {
		return nil, err
	}
	r.seal()
	made, err := apply[*Role](ctx, s, &SetRole{r})
	if err != nil {
		return nil, err
	}
	return shownRole(s.Log.DB().Read().Unwatched(), made), nil
}

func shownRole(tx *state.Tx, r *Role) *Role {
	c := *r
	c.Grants = shownGrants(tx, &r.Grants)
	return &c
}

// DeleteRole removes a role, and answers whether it was there.
func (s *Service) DeleteRole(ctx context.Context, az acl.Authorizer, q *ByID) (bool, error) {
	if err := s.require(az, acl.Write); err != nil {
		return false, err
	}
	if !uuidPattern.MatchString(q.ID) {
		return false, errLookup("role")
	}
	return apply[bool](ctx, s, &DeleteRole{strings.ToLower(q.ID)})
}
