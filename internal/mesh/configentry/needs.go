package configentry

import (
	"slices"

	"lictor/internal/state"
)

// Needs are what an entry asks of others. Unlike agree they are looked at when a client asks for a change, not when servers
// carry it out: what was written before there were these rules stays as it is.

// permissive is the mode in which proxies let through what comes without TLS.
const permissive = "permissive"

// needs tells what an entry asks for that is not there.
func (s *sight) needs(e *Entry, c Content) error {
	switch c := c.(type) {
	case *ProxySettings:
		old := read[ProxySettings](s, e.Kind, e.Name)
		return s.mayLoosen(c.MutualTLSMode, old != nil && old.MutualTLSMode == permissive)
	case *ServiceSettings:
		old := read[ServiceSettings](s, e.Kind, e.Name)
		return s.mayLoosen(c.MutualTLSMode, old != nil && old.MutualTLSMode == permissive)
	case *Splitter:
		return s.splitCycle(e.Name, c)
	case *Intentions:
		return s.issuers(c)
	}
	return nil
}

// issuers tells whether those are there whose tokens requests need.
func (s *sight) issuers(t *Intentions) error {
	var errs errorList
	for _, name := range slices.Compact(slices.Sorted(slices.Values(t.providers()))) {
		if s.find(JWTProvider, name) == nil {
			errs.addf("Referenced JWT Provider does not exist. Provider Name: %s", name)
		}
	}
	return errs.err()
}

// mayLoosen tells whether the mesh allows a mode of TLS that was not there before.
func (s *sight) mayLoosen(mode string, before bool) error {
	if mode != permissive || before {
		return nil
	}
	if m := read[MeshSettings](s, Mesh, meshName); m == nil || !m.AllowEnablingPermissiveMutualTLS {
		return refuse("cannot set MutualTLSMode=%s because AllowEnablingPermissiveMutualTLS=false in the mesh config entry", mode)
	}
	return nil
}

// needed tells why an entry is not to be deleted: another one still asks for it, or there can be none of that name.
func (s *sight) needed(kind, name string) error {
	if kind == ProxyDefaults && name != globalName {
		return errNotGlobal(name)
	}
	e := s.find(kind, name)
	if kind != JWTProvider || e == nil {
		return nil
	}
	for other := range Entries.Prefix(s.tx, "id", state.Key(ServiceIntentions)) {
		t, _ := s.read(other).(*Intentions)
		if t != nil && slices.ContainsFunc(t.providers(), func(p string) bool { return key(kind, p) == key(kind, name) }) {
			return refuse("cannot delete jwt provider config entry referenced by an intention. Provider name: %s, intention name: %s", e.Name, other.Name)
		}
	}
	return nil
}

// providers names who issues the tokens that requests need.
func (t *Intentions) providers() []string {
	names := t.JWT.names()
	for _, s := range t.Sources {
		for _, p := range s.Permissions {
			if p != nil { // else settle refuses it
				names = append(names, p.JWT.names()...)
			}
		}
	}
	return names
}

func (r *JWTRequirement) names() []string {
	var names []string
	if r != nil {
		for _, p := range r.Providers {
			if p != nil && p.Name != "" && p.Name != wildcard { // nil and "" settle refuses; the wildcard is any that there is
				names = append(names, p.Name)
			}
		}
	}
	return names
}
