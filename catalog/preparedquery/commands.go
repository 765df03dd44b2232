package preparedquery

import (
	"lictor/internal/session"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Set is the command that creates or replaces a query. The leader assigns the ID beforehand.
type Set struct {
	Query Query
	// Conditions is set by the leader for a template that uses conditions. Without it, Apply rejects such a template, because
	// old logs have entries that failed this way.
	Conditions bool `msg:"Conditions,omitempty"`
}

// Apply returns no result. It fails without changes if the name is taken, the session does not exist or the template is invalid.
func (s *Set) Apply(tx *state.Tx) (any, error) {
	q := s.Query
	old := Queries.Get(tx, q.ID)
	if err := q.checkPreconditions(tx); err != nil {
		return nil, err
	}
	if !s.Conditions && q.UsesConditions() {
		return nil, commandErrorf("failed compiling template: conditions need the server feature query-conditions")
	}
	q.CreateIndex, q.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		q.CreateIndex = old.CreateIndex
	}
	Queries.Insert(tx, &q)
	return nil, nil
}

func (q *Query) checkPreconditions(tx *state.Tx) error {
	if q.Name != "" {
		if other := Queries.First(tx, "name", state.FoldKey(q.Name)); other != nil && other.ID != q.ID {
			if other.Name != q.Name { // the token may not be allowed to read that spelling
				return commandErrorf("name '%s' aliases an existing query name: names ignore case", q.Name)
			}
			return commandErrorf("name '%s' aliases an existing query name: query %s has it", q.Name, other.ID)
		}
		if validateID(q.Name) == nil && Queries.Get(tx, q.Name) != nil {
			return commandErrorf("Name: %q is the ID of another query; choose a different name", q.Name)
		}
	} else if q.isTemplate() {
		if other := Queries.First(tx, "template", state.FoldKey("")); other != nil && other.ID != q.ID {
			return commandErrorf("Name: a template with an empty name already exists; only one is allowed, and it is query %s", other.ID)
		}
	}
	if q.Session != "" && session.Find(tx, q.Session) == nil {
		return commandErrorf("invalid session %q", q.Session)
	}
	if q.isTemplate() {
		if err := q.compile(); err != nil {
			return commandErrorf("failed compiling template: %v", err)
		}
	}
	return nil
}

// Delete is the command that removes a query, if it exists.
type Delete struct{ ID string }

// Apply returns no result.
func (d *Delete) Apply(tx *state.Tx) (any, error) {
	if q := Queries.Get(tx, d.ID); q != nil {
		Queries.Delete(tx, q)
	}
	return nil, nil
}
