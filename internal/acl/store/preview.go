package store

import (
	"lictor/internal/acl"
	"lictor/internal/state"
)

// CopyTables returns a new DB with the ACL tables of tx. The two share their rows, which are immutable.
func CopyTables(from *state.Tx) (*state.DB, error) {
	db, err := state.Open(Tables()...)
	if err != nil {
		return nil, err
	}
	to := db.Write(from.Applied())
	copyRows(Policies, from, to)
	copyRows(Roles, from, to)
	copyRows(Tokens, from, to)
	copyRows(AuthMethods, from, to)
	copyRows(BindingRules, from, to)
	copyRows(bootstrapTable, from, to)
	to.Commit()
	return db, nil
}

func copyRows[T any](table *state.Table[T], from, to *state.Tx) {
	for row := range table.All(from) {
		table.Insert(to, row)
	}
}

// A provisionalToken is an Authorizer from a state that cannot be watched. It has the shortest lease.
type provisionalToken struct {
	acl.TokenAuthorizer
	*acl.Lease
}

var (
	_ acl.Revocable = (*provisionalToken)(nil)
	_ acl.Described = (*provisionalToken)(nil)
)

// Provisional is like Resolve, but reads from a copy of the ACL tables. Streams must resolve the token again after a second.
func (r *Resolver) Provisional(tx *state.Tx, secret string) (acl.Authorizer, error) {
	t, err := r.token(tx, secret)
	if err != nil {
		return nil, err
	}
	return &provisionalToken{r.authorizerOf(tx, t, r.defaults()), acl.NewLease(0)}, nil
}
