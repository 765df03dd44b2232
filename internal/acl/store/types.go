package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/auth/jwt"
	"lictor/internal/state"
)

//go:generate go tool msgp -o types_gen.go -tests=false -io=false

// A Policy is a named set of rules.
type Policy struct {
	ID          string
	Name        string
	Description string
	Rules       string
	Datacenters []string `json:",omitempty" msg:"Datacenters,allownil"` // empty means all datacenters
	Hash        []byte   `msg:"Hash,allownil"`
	CreateIndex uint64
	ModifyIndex uint64
}

// A Link refers to a policy or role by ID. The name is refreshed on each read.
type Link struct {
	ID   string
	Name string
}

// A ServiceIdentity grants the standard permissions of a service.
type ServiceIdentity struct {
	ServiceName string
	Datacenters []string `json:",omitempty" msg:"Datacenters,allownil"`
}

// A NodeIdentity grants the standard permissions of a node's agent.
type NodeIdentity struct {
	NodeName   string
	Datacenter string
}

// A TemplatedPolicy instantiates a Template.
type TemplatedPolicy struct {
	TemplateID        string             `json:",omitempty"`
	TemplateName      string             `json:",omitempty"`
	TemplateVariables *TemplateVariables `json:",omitempty"`
	Datacenters       []string           `json:",omitempty" msg:"Datacenters,allownil"`
}

// TemplateVariables are the parameters of a Template.
type TemplateVariables struct {
	Name string `json:"name,omitempty"`
}

// Grants are the sources of a token's or role's permissions.
type Grants struct {
	Policies          []Link            `json:",omitempty" msg:"Policies,allownil"`
	Roles             []Link            `json:",omitempty" msg:"Roles,allownil"` // tokens only
	ServiceIdentities []ServiceIdentity `json:",omitempty" msg:"ServiceIdentities,allownil"`
	NodeIdentities    []NodeIdentity    `json:",omitempty" msg:"NodeIdentities,allownil"`
	TemplatedPolicies []TemplatedPolicy `json:",omitempty" msg:"TemplatedPolicies,allownil"`
}

// A Role is a named set of grants.
type Role struct {
	ID          string
	Name        string
	Description string
	Grants
	Hash        []byte `msg:"Hash,allownil"`
	CreateIndex uint64
	ModifyIndex uint64
}

// A Token is an ACL token.
type Token struct {
	AccessorID  string // public identifier
	SecretID    string
	Description string
	Grants
	Local          bool
	AuthMethod     string        `json:",omitempty"` // set for tokens created by login
	ExpirationTTL  time.Duration `json:"-"`          // in create requests only; converted to ExpirationTime
	ExpirationTime acl.Timestamp `json:",omitempty"`
	CreateTime     acl.Timestamp
	Hash           []byte `msg:"Hash,allownil"`
	CreateIndex    uint64
	ModifyIndex    uint64
}

// Expired reports whether the token has expired at now.
func (t *Token) Expired(now time.Time) bool {
	return t.ExpirationTime != 0 && now.UnixNano() >= int64(t.ExpirationTime)
}

// An AuthMethod exchanges credentials from an external identity provider for tokens.
type AuthMethod struct {
	Name          string
	Type          string
	DisplayName   string        `json:",omitempty"`
	Description   string        `json:",omitempty"`
	MaxTokenTTL   time.Duration `json:"-"` // 0 means that tokens do not expire
	TokenLocality string        `json:",omitempty"`
	Config        Document
	// LoginKey encrypts the state of pending OIDC logins. Servers generate it and never return it.
	LoginKey    []byte `json:"-" msg:"LoginKey,omitempty"`
	CreateIndex uint64
	ModifyIndex uint64
}

// redacted returns a copy without LoginKey.
func (m *AuthMethod) redacted() *AuthMethod {
	c := *m
	c.LoginKey = nil
	return &c
}

// MarshalJSON writes MaxTokenTTL as a duration string.
func (m *AuthMethod) MarshalJSON() ([]byte, error) {
	type plain AuthMethod
	out := struct {
		MaxTokenTTL string `json:",omitempty"`
		*plain
	}{plain: (*plain)(m)}
	if m.MaxTokenTTL != 0 {
		out.MaxTokenTTL = m.MaxTokenTTL.String()
	}
	return json.Marshal(out)
}

// UnmarshalJSON accepts MaxTokenTTL as a duration string or nanoseconds.
func (m *AuthMethod) UnmarshalJSON(b []byte) error {
	type plain AuthMethod
	in := struct {
		MaxTokenTTL jwt.Duration
		*plain
	}{plain: (*plain)(m)}
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	m.MaxTokenTTL = time.Duration(in.MaxTokenTTL)
	return nil
}

// A BindingRule maps verified identities to the grants of a login token.
type BindingRule struct {
	ID          string
	Description string
	AuthMethod  string
	Selector    string
	BindType    string
	BindName    string
	BindVars    *TemplateVariables `json:",omitempty"`
	CreateIndex uint64
	ModifyIndex uint64
}

// A Document is raw JSON.
type Document []byte

// MarshalJSON writes null for an empty document and a string for invalid JSON.
func (d Document) MarshalJSON() ([]byte, error) {
	switch {
	case len(d) == 0:
		return []byte("null"), nil
	case !json.Valid(d):
		return json.Marshal(string(d))
	}
	return d, nil
}

// UnmarshalJSON stores a copy of b.
func (d *Document) UnmarshalJSON(b []byte) error {
	*d = nil
	if !bytes.Equal(b, []byte("null")) {
		*d = append(Document(nil), b...)
	}
	return nil
}

// BootstrapState records the Raft index of the ACL bootstrap.
type BootstrapState struct {
	Key   string
	Index uint64
}

const bootstrapKey = "bootstrap"

// Tables. IDs are stored in lower case, except token IDs, which keep their case.
var (
	Policies = state.NewTable("acl-policies", func(p *Policy) string { return p.ID },
		state.Index[Policy]{Name: "name", Unique: true, Keys: state.One(func(p *Policy) string { return state.Key(strings.ToLower(p.Name)) })})
	Roles = state.NewTable("acl-roles", func(r *Role) string { return r.ID },
		state.Index[Role]{Name: "name", Unique: true, Keys: state.One(func(r *Role) string { return state.Key(strings.ToLower(r.Name)) })},
		state.Index[Role]{Name: linksIndex, Keys: (*Role).linkKeys})
	Tokens = state.NewTable("acl-tokens", (*Token).key,
		state.Index[Token]{Name: "secret", Unique: true, Keys: state.One(func(t *Token) string { return state.Key(t.SecretID) })},
		state.Index[Token]{Name: linksIndex, Keys: (*Token).linkKeys},
		state.Index[Token]{Name: "expires", Keys: func(t *Token) []string {
			if t.ExpirationTime == 0 {
				return nil
			}
			return []string{fmt.Sprintf("%020d", t.ExpirationTime)}
		}})
	AuthMethods  = state.NewTable("acl-auth-methods", func(m *AuthMethod) string { return strings.ToLower(m.Name) })
	BindingRules = state.NewTable("acl-binding-rules", func(r *BindingRule) string { return r.ID },
		state.Index[BindingRule]{Name: "method", Keys: state.One(func(r *BindingRule) string { return state.Key(strings.ToLower(r.AuthMethod)) })})
	bootstrapTable = state.NewTable("acl-begun", func(b *BootstrapState) string { return b.Key })
)

// Tables lists the package's tables.
func Tables() []state.AnyTable {
	return []state.AnyTable{Policies, Roles, Tokens, AuthMethods, BindingRules, bootstrapTable}
}

// Built-in tokens and policies.
const (
	AnonymousID         = "00000000-0000-0000-0000-000000000002"
	AnonymousSecret     = "anonymous"
	reservedIDs         = "00000000-0000-0000-0000-0000000000" // prefix that user-supplied IDs must not have
	globalManagementID  = "00000000-0000-0000-0000-000000000001"
	globalReadOnlyID    = "00000000-0000-0000-0000-000000000002"
	globalManagement    = "global-management"
	globalReadOnly      = "builtin/global-read-only"
	bootstrapText       = "Bootstrap Token (Global Management)"
	initialText         = "Initial Management Token"
	managementRules     = "acl = \"write\"\nagent_prefix \"\" {\n\tpolicy = \"write\"\n}\nevent_prefix \"\" {\n\tpolicy = \"write\"\n}\nkey_prefix \"\" {\n\tpolicy = \"write\"\n}\nkeyring = \"write\"\nnode_prefix \"\" {\n\tpolicy = \"write\"\n}\noperator = \"write\"\nmesh = \"write\"\npeering = \"write\"\nquery_prefix \"\" {\n\tpolicy = \"write\"\n}\nservice_prefix \"\" {\n\tpolicy = \"write\"\n\tintentions = \"write\"\n}\nsession_prefix \"\" {\n\tpolicy = \"write\"\n}\n"
	readOnlyDescription = "A built-in policy that grants read-only access to all Consul features"
	managementAll       = "A built-in policy that grants read and write access to all Consul features"
)

// builtin returns the built-in policies.
func builtin() []*Policy {
	return []*Policy{
		{ID: globalManagementID, Name: globalManagement, Description: managementAll, Rules: managementRules},
		{ID: globalReadOnlyID, Name: globalReadOnly, Description: readOnlyDescription, Rules: strings.ReplaceAll(managementRules, "write", "read")},
	}
}

// hashOf returns the SHA-256 of a value's JSON.
func hashOf(row any) []byte {
	b, err := json.Marshal(row)
	if err != nil {
		panic(fmt.Sprintf("acl: %v", err)) // rows are plain data
	}
	sum := sha256.Sum256(b)
	return sum[:]
}

// Valid names and IDs.
var (
	policyName   = regexp.MustCompile(`^[A-Za-z0-9\-_]+(/[A-Za-z0-9\-_]+)?$`)
	roleName     = regexp.MustCompile(`^[A-Za-z0-9\-_]{1,256}$`)
	methodName   = regexp.MustCompile(`^[A-Za-z0-9\-_]{1,128}$`)
	identityName = regexp.MustCompile(`^[a-z0-9]([a-z0-9\-_]*[a-z0-9])?$`)
	uuidPattern  = regexp.MustCompile(`^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$`)
)
