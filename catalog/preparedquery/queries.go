package preparedquery

import (
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// The read RPCs. For a missing query, GetQuery fails, and ExplainQuery and ExecuteQuery return nil.
var (
	ListQuery    = rpc.Query[List, catalog.Listing[*Query]]{Name: "PreparedQuery.List"}
	GetQuery     = rpc.Query[Get, catalog.Listing[*Query]]{Name: "PreparedQuery.Get"}
	ExplainQuery = rpc.Query[Explain, *Query]{Name: "PreparedQuery.Explain"}
	ExecuteQuery = rpc.Query[Execute, *Response]{Name: "PreparedQuery.Execute"}
)

// List requests all queries.
type List struct{}

// Get requests one query by ID.
type Get struct{ ID string }

// Explain requests a query with its template rendered.
type Explain struct {
	Name    string // or ID
	Segment string // network segment of the requesting agent
}

// Execute requests the instances that a query selects.
type Execute struct {
	Name    string // or ID
	Near    string // if set, overrides the query's Near
	Agent   string // node name of the requesting agent
	Segment string // network segment of that agent
	IP      string // client address; needed only if Response.ByIP is set
	Connect bool   // forces Service.Connect
}

// redactedToken replaces a query's token in responses.
const redactedToken = "<hidden>"

// redacted returns the query with its token hidden, unless the caller has acl:write.
func (q *Query) redacted(az acl.Authorizer) *Query {
	if q.Token == "" || hasACLWrite(az) {
		return q
	}
	r := *q
	r.Token = redactedToken
	return &r
}

func hasACLWrite(az acl.Authorizer) bool { return az.Allow(acl.ACL, "", acl.Write) }

// List serves ListQuery. Unnamed queries are listed only with acl:write.
func (m *Manager) List(tx *state.Tx, az acl.Authorizer, _ *List) (catalog.Listing[*Query], uint64, error) {
	var l catalog.Listing[*Query]
	index := tx.Changed(Queries.Name())
	all := hasACLWrite(az)
	for q := range Queries.All(tx.Unwatched()) {
		switch {
		case all || q.needsACL() && az.Allow(acl.Query, q.Name, acl.Read):
			l.Rows = append(l.Rows, q.redacted(az))
		case q.needsACL():
			l.Filtered = true
		}
	}
	return l, index, nil
}

// Get serves GetQuery. The ID alone grants access to an unnamed query.
func (m *Manager) Get(tx *state.Tx, az acl.Authorizer, g *Get) (catalog.Listing[*Query], uint64, error) {
	var l catalog.Listing[*Query]
	if err := checkID(g.ID); err != nil {
		return l, 0, err
	}
	q := Queries.Get(tx, strings.ToLower(g.ID))
	if q == nil {
		return l, 0, ErrNotFound
	}
	if err := authorizeRead(az, q); err != nil {
		return l, 0, err
	}
	l.Rows = append(l.Rows, q.redacted(az))
	return l, q.ModifyIndex, nil
}

func authorizeRead(az acl.Authorizer, q *Query) error {
	if !q.needsACL() || hasACLWrite(az) {
		return nil
	}
	return acl.Require(az, acl.Query, q.Name, acl.Read)
}

// resolve returns the rendered query for an ID or name, or nil. An exact name takes precedence over the template with the longest
// matching prefix. tx watches the result and any query that could take precedence over it.
func resolve(tx *state.Tx, name, segment string) (*Query, error) {
	if name == "" || len(name) > maxName {
		return nil, nil
	}
	if validateID(name) == nil {
		if q := Queries.Get(tx, strings.ToLower(name)); q != nil {
			if q.isTemplate() {
				return nil, errByID(name)
			}
			return q, nil
		}
	}
	q := findIn(tx, "name", state.FoldKey(name))
	if q == nil {
		q = longestTemplate(tx, strings.ToLower(name))
	}
	if q == nil || !q.isTemplate() {
		return q, nil
	}
	rendered, err := q.render(name, segment)
	if err != nil {
		return nil, rpc.Errorf(rpc.Internal, "%v", err)
	}
	return rendered, nil
}

// longestTemplate returns the template whose name is the longest prefix of name, or nil. Instead of every prefix, tx watches that
// template and those that share one more byte with name.
func longestTemplate(tx *state.Tx, name string) *Query {
	n, unwatched := len(name), tx.Unwatched()
	for n > 0 && Queries.First(unwatched, "template", state.Key(name[:n])) == nil {
		n--
	}
	if n < len(name) {
		Queries.Prefix(tx, "template", name[:n+1])
	}
	return findIn(tx, "template", state.Key(name[:n]))
}

// findIn returns the one query with a key in an index, or nil. It watches that query's row, which a similar name does not disturb.
func findIn(tx *state.Tx, index, key string) *Query {
	if q := Queries.First(tx.Unwatched(), index, key); q != nil {
		return Queries.Get(tx, q.ID)
	}
	return Queries.First(tx, index, key)
}

// Explain serves ExplainQuery. An unnamed query requires acl:write, as it does in List.
func (m *Manager) Explain(tx *state.Tx, az acl.Authorizer, e *Explain) (*Query, uint64, error) {
	defer m.Timers.Explain.Since(time.Now())
	index := tx.Unwatched().Changed(Queries.Name())
	q, err := resolve(tx, e.Name, e.Segment)
	if err != nil || q == nil {
		return nil, index, err
	}
	if q.needsACL() {
		err = authorizeRead(az, q)
	} else {
		err = acl.Require(az, acl.ACL, "", acl.Write)
	}
	if err != nil {
		return nil, 0, err
	}
	return q.redacted(az), index, nil
}
