package local

import (
	"context"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// RegisterCheck adds or replaces a service or node check from the HTTP API. The definition must be valid. token is the request's
// token, used if the definition has none. The check is persisted before RegisterCheck returns.
func (s *registrar) RegisterCheck(ctx context.Context, d *catalog.CheckDefinition, token string) error {
	d = normalizeCheck(d)
	if err := refuseReservedCheck(d); err != nil {
		return err
	}
	affected := func() []key { return s.table.checkKeys(d) }
	return s.changeAndSync(ctx, affected, func() error { return s.addCheck(d, token, API, "") })
}

// refuseReservedCheck refuses the ID of the check that the leader maintains for each node. A service's token could otherwise
// remove that check, which ends every session on the node.
func refuseReservedCheck(checks ...*catalog.CheckDefinition) error {
	for _, d := range checks {
		if isNodesCheck(d.ID) {
			return rpc.Errorf(rpc.Invalid, "Invalid check: the ID %q belongs to the node's own check: use another ID", serfHealth)
		}
	}
	return nil
}

// isNodesCheck reports whether the catalog, which ignores the case of IDs, takes an ID for that of the node's own check.
func isNodesCheck(id string) bool { return strings.EqualFold(id, serfHealth) }

// addCheck persists a check, adds it to the table and starts it. follows is check.follows. The caller holds the ID locks.
func (s *registrar) addCheck(d *catalog.CheckDefinition, token string, source Source, follows string) error {
	svc, _ := s.Service(d.ServiceID)
	if d.ServiceID != "" && svc == nil {
		return missingService(d.ServiceID)
	}
	if err := s.supervisor.admitCheck(d, source); err != nil {
		return err
	}
	if err := s.makeRoom(d, source); err != nil {
		return err
	}
	c := &check{def: d, row: checkOf(d, s.Node.Node, svc, true), standalone: true, follows: follows}
	c.source, c.token = source, firstOf(d.Token, token)
	if source == File {
		if err := s.persister.write(d.ServiceID, fileUpdate{key: key{checkKind, d.ID}}); err != nil {
			return err
		}
	} else if err := s.persister.persistCheck(c); err != nil {
		return err
	}
	return s.installCheck(c)
}

// missingService is the error for a check that names a service that is not registered here.
func missingService(id string) error {
	return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", id)
}

// installCheck adds an already persisted check to the table and starts it. The caller holds the ID locks.
func (s *registrar) installCheck(c *check) error {
	return s.updateTable(func(fx *effects) error {
		fx.start = append(fx.start, s.supervisor.putCheck(c))
		for _, outdated := range s.table.displaced(c.def) {
			s.dropCheck(outdated, fx)
		}
		return nil
	})
}

// DeregisterCheck removes a check.
func (s *registrar) DeregisterCheck(ctx context.Context, id string) error {
	affected := func() []key {
		if c := s.table.check(id); c != nil {
			return checkScope(id, c.row.ServiceID)() // a later change of the service must not be acknowledged before the file is gone
		}
		return checkScope(id, "")()
	}
	return s.changeAndSync(ctx, affected, func() error { return s.removeCheck(id) })
}

// removeCheck removes a check. The caller holds the ID locks.
func (s *registrar) removeCheck(id string) error {
	return s.updateTable(func(fx *effects) error {
		c := s.table.check(id)
		if c == nil {
			return UnknownCheck(id)
		}
		s.dropCheck(c, fx)
		return nil
	})
}

func stopTimer(t **time.Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}
