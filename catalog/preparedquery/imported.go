package preparedquery

import (
	"fmt"
	"strings"

	"lictor/internal/session"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import stores a prepared query from a Consul snapshot. Its session must already be imported.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	q := &Query{}
	if err := f.Into(q); err != nil {
		return err
	}
	q.ID, q.Session = strings.ToLower(q.ID), session.NormalizeID(q.Session)
	if validateID(q.ID) != nil || q.Service.Service == "" || q.Session != "" && session.Find(tx, q.Session) == nil {
		return fmt.Errorf("%w: invalid prepared query %q (service %q, session %q)", consulsnap.ErrDamaged, q.ID, q.Service.Service, q.Session)
	}
	var err error
	if q.isTemplate() {
		err = q.compile()
	}
	if err == nil {
		err = q.validate()
	}
	if err != nil { // The ID is omitted because it grants access to the query.
		return fmt.Errorf("%w prepared query %q for service %q: %w", consulsnap.ErrNotSupported, q.Name, q.Service.Service, err)
	}
	Queries.Insert(tx, q)
	return nil
}
