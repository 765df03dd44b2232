package configentry

import (
	"context"
	"log/slog"

	"lictor/internal/acl"
	"lictor/internal/inputlimit"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service

// The methods. Both answer whether something was done.
var (
	PutMethod    = rpc.Method[Put, bool]{Name: "ConfigEntry.Apply"}
	DeleteMethod = rpc.Method[Delete, bool]{Name: "ConfigEntry.Delete"}
)

// A Service answers the package's methods and queries on a server.
type Service struct {
	Log        state.Log
	Datacenter string
	// DenyCalls says what holds for calls of which no intention speaks.
	DenyCalls bool
	// ClusterVersion returns the highest command version that all servers can apply. Nil means CommandVersion.
	ClusterVersion func() int
	// Logger receives warnings about accepted entries. Nil discards them.
	Logger *slog.Logger
	// AfterWrite, if set, runs after Put or Delete is applied and before it returns.
	AfterWrite func(ctx context.Context, kind string)
}

func (s *Service) commandVersion() int {
	if s.ClusterVersion == nil {
		return CommandVersion
	}
	return min(s.ClusterVersion(), CommandVersion)
}

// Put writes an entry, which Parse has made.
func (s *Service) Put(ctx context.Context, az acl.Authorizer, p *Put) (bool, error) {
	if err := mayReach(s.Log.DB().Read(), az, p.Entry.Kind, p.Entry.Name, acl.Write); err != nil {
		return false, err
	}
	if err := inputlimit.CheckJSON([]byte(p.Entry.Text)); err != nil && !p.Missing { // older agents forward it unchecked
		return false, refuse("%v", err)
	}
	c, err := p.Entry.Content()
	if err != nil {
		return false, refuse("%v", err)
	}
	if p.Missing { // see CheckBootstrap
		err = c.settle(p.Entry.Name)
	} else {
		err = admit(p.Entry.Name, c)
	}
	if err != nil {
		return false, err
	}
	if !p.Missing { // what the configuration has comes in any order
		if err := (&sight{tx: s.Log.DB().Read().Unwatched()}).needs(&p.Entry, c); err != nil {
			return false, err
		}
	}
	inheritStatus(s.Log.DB().Read().Unwatched(), &p.Entry, c)
	if err := p.Entry.seal(c); err != nil {
		return false, err
	}
	if tx := s.Log.DB().Read().Unwatched(); !p.Missing && !p.conflicts(Find(tx, p.Entry.Kind, p.Entry.Name)) {
		if err := (&sight{tx: tx, put: &p.Entry}).admitChange(&p.Entry); err != nil {
			return false, err
		}
	}
	p.Version = s.commandVersion()
	answer, err := s.apply(ctx, p.Entry.Kind, p)
	if err != nil {
		return false, err
	}
	if w := warnings(p.Entry.Name, c); len(w) > 0 && s.Logger != nil {
		s.Logger.Warn("config entry has suspicious settings", "kind", p.Entry.Kind, "name", p.Entry.Name, "first", w[0], "more", len(w) > 1)
	}
	return answer.(bool), nil
}

// Delete removes an entry.
func (s *Service) Delete(ctx context.Context, az acl.Authorizer, d *Delete) (bool, error) {
	if !KnownKind(d.Kind) {
		return false, unknownKind(d.Kind)
	}
	tx := s.Log.DB().Read()
	if err := mayReach(tx, az, d.Kind, d.Name, acl.Write); err != nil {
		return false, err
	}
	if err := (&sight{tx: tx.Unwatched()}).needed(d.Kind, d.Name); err != nil {
		return false, err
	}
	if old := Find(tx, d.Kind, d.Name); old != nil && (!d.CAS || d.Index == old.ModifyIndex) {
		if err := (&sight{tx: tx.Unwatched(), gone: old}).admitChange(old); err != nil {
			return false, err
		}
	}
	d.Version = s.commandVersion()
	answer, err := s.apply(ctx, d.Kind, d)
	if err != nil {
		return false, err
	}
	// Apply reports a failed check-and-set for a missing entry, which to the client is as good as deleted.
	return answer.(bool) || Find(s.Log.DB().Read().Unwatched(), d.Kind, d.Name) == nil, nil
}

func (s *Service) apply(ctx context.Context, kind string, cmd state.Command) (any, error) {
	result, err := s.Log.Apply(ctx, cmd)
	if err == nil && s.AfterWrite != nil {
		s.AfterWrite(ctx, kind)
	}
	return result, err
}

// mayReach asks for access to an entry by a name, and by that of the entry which is found so, as it may be spelled otherwise.
func mayReach(tx *state.Tx, az acl.Authorizer, kind, name string, access acl.Access) error {
	if e := Find(tx, kind, name); e != nil && e.Name != name {
		if err := may(az, kind, e.Name, access); err != nil {
			return err
		}
	}
	return may(az, kind, name, access)
}

// may asks for access to an entry: to those of a service or gateway by its name, to those of the mesh as a whole by the
// resource of that name.
func may(az acl.Authorizer, kind, name string, access acl.Access) error {
	switch kind {
	case ServiceDefaults, ServiceRouter, ServiceSplitter, ServiceResolver:
		return acl.Require(az, acl.Service, name, access)
	case ServiceIntentions:
		if name == wildcard && access == acl.Write { // which is about every service
			if !az.Allow(acl.Intention, "", acl.WritePrefix) {
				return acl.Deny(az, acl.Intention, name, access)
			}
			return nil
		}
		return acl.Require(az, acl.Intention, name, access)
	case IngressGateway, TerminatingGateway, APIGateway, BoundAPIGateway:
		if access == acl.Read {
			return acl.Require(az, acl.Service, name, access)
		}
	case ProxyDefaults, Mesh:
		if access == acl.Read { // which every proxy needs
			return nil
		}
	}
	return acl.Require(az, acl.Mesh, "", access)
}

// Ensure writes the entries of a configuration that do not exist yet: a duty of the leader.
func (s *Service) Ensure(ctx context.Context, forms []map[string]any) error {
	for _, f := range forms {
		e, err := Parse(f)
		if err != nil {
			return err
		}
		if Find(s.Log.DB().Read().Unwatched(), e.Kind, e.Name) != nil {
			continue
		}
		if _, err := s.Put(ctx, acl.AllowAll(), &Put{Entry: *e, Missing: true}); err != nil {
			return err
		}
	}
	return nil
}

// Check validates a single entry by the rules for API writes.
func Check(e *Entry) error {
	c, err := e.Content()
	if err != nil {
		return err
	}
	return admit(e.Name, c)
}

// CheckBootstrap validates an entry of config_entries.bootstrap. It is more lenient than Check, so that configuration files
// accepted by earlier releases still load.
func CheckBootstrap(e *Entry) error {
	c, err := e.Content()
	if err != nil {
		return err
	}
	return c.settle(e.Name)
}
