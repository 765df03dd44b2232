package session

import (
	"fmt"

	"lictor/catalog"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import stores a session from a Consul snapshot. Its node must already be imported.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	s := &Session{}
	if err := f.Into(s); err != nil {
		return err
	}
	if s.ID == "" || !catalog.HasNode(tx, s.Node) {
		return fmt.Errorf("%w: session %q refers to unknown node %q", consulsnap.ErrDamaged, s.ID, s.Node)
	}
	if s.Behavior != KeysDelete {
		s.Behavior = KeysRelease
	}
	Sessions.Insert(tx, s)
	return nil
}
