// Package acl parses ACL rules and makes authorization decisions. It has no storage: tokens, policies and their resolution
// are in package acl/store.
package acl

import (
	"errors"
	"fmt"
)

// A Resource is a type of object that ACL rules protect.
type Resource string

// Resources, named as in Consul's rules and messages.
const (
	ACL       Resource = "acl"
	Agent     Resource = "agent"
	Event     Resource = "event"
	Intention Resource = "intention"
	Key       Resource = "key"
	Keyring   Resource = "keyring"
	Mesh      Resource = "mesh"
	Node      Resource = "node"
	Operator  Resource = "operator"
	Peering   Resource = "peering"
	Query     Resource = "query"
	Service   Resource = "service"
	Session   Resource = "session"
)

// Access is the operation requested on a resource.
type Access string

// Access types. WritePrefix requests write access to every name with the given prefix.
const (
	Read        Access = "read"
	List        Access = "list"
	Write       Access = "write"
	WritePrefix Access = "write-prefix"
)

// An Authorizer holds the permissions of one token at one point in time. It is safe for concurrent use.
type Authorizer interface {
	// Allow reports whether access to the named resource is granted. Resources without names (acl, keyring, mesh, operator,
	// peering) take "".
	Allow(resource Resource, name string, access Access) bool
	// ID identifies the permissions. Authorizers with equal IDs make the same decisions and may share query results.
	ID() string
	// Accessor returns the token's accessor ID, or "" for the anonymous token.
	Accessor() string
}

// A Denial is a permission-denied error.
type Denial struct {
	Accessor string
	Resource Resource
	Name     string
	Access   Access
	Cause    error // why token resolution failed, if acl.down_policy caused the denial
}

// Error formats the denial as Consul does.
func (d *Denial) Error() string {
	if d.Cause != nil {
		return fmt.Sprintf("Permission denied: the token cannot be resolved and acl.down_policy is %q: %s", DownDeny, d.Cause)
	}
	text := fmt.Sprintf("Permission denied: token with AccessorID '%s' lacks permission '%s:%s'", d.Accessor, d.Resource, d.level())
	if d.Accessor == "" {
		text = fmt.Sprintf("Permission denied: anonymous token lacks permission '%s:%s'", d.Resource, d.level())
	}
	if d.Name != "" {
		text += fmt.Sprintf(" on %q", d.Name)
	}
	if d.Accessor == "" {
		text += ". The anonymous token is used implicitly when a request does not specify a token."
	}
	return text
}

func (d *Denial) level() Access {
	if d.Access == WritePrefix {
		return Write
	}
	return d.Access
}

// ErrorCode returns the RPC error code.
func (*Denial) ErrorCode() string { return "permission_denied" }

// Require returns a *Denial unless the access is granted.
func Require(az Authorizer, resource Resource, name string, access Access) error {
	if az.Allow(resource, name, access) {
		return nil
	}
	return Deny(az, resource, name, access)
}

// Deny returns the error for an access that az did not grant.
func Deny(az Authorizer, resource Resource, name string, access Access) *Denial {
	d := &Denial{Accessor: az.Accessor(), Resource: resource, Name: name, Access: access}
	if b, ok := az.(*DownAuthorizer); ok {
		d.Cause = b.Cause
	}
	return d
}

type allowAll struct{}

func (allowAll) Allow(Resource, string, Access) bool { return true }
func (allowAll) ID() string                          { return "" }
func (allowAll) Accessor() string                    { return "" }

// AllowAll grants every access. It is used when ACLs are disabled.
func AllowAll() Authorizer { return allowAll{} }

type denyAll struct{ allowAll }

func (denyAll) Allow(Resource, string, Access) bool { return false }
func (denyAll) ID() string                          { return "deny" }

// DenyAll grants no access.
func DenyAll() Authorizer { return denyAll{} }

// Known reports whether the resource exists and supports the access type.
func Known(resource Resource, access Access) bool {
	if !unnamed[resource] && !named[resource] && resource != Intention {
		return false
	}
	return access == Read || access == Write || resource == Key && (access == List || access == WritePrefix)
}

// Reworded rewrites a Denial to name the token of az. Tokens with equal permissions share query results, so a shared
// denial names the first caller's token.
func Reworded(err error, az Authorizer) error {
	var d *Denial
	if !errors.As(err, &d) || d.Accessor == az.Accessor() {
		return err
	}
	c := *d
	c.Accessor = az.Accessor()
	return &c
}
