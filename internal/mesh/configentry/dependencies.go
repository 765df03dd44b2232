package configentry

import (
	"slices"

	"lictor/internal/state"
)

// This file checks dependencies between entries. Unlike checkConsistency, these checks run on new requests and not in Apply, so
// entries that predate them stay valid.

// permissive is the MutualTLSMode in which proxies also accept plaintext.
const permissive = "permissive"

// checkDependencies checks that other entries provide what e requires.
func (s *entryView) checkDependencies(e *Entry, c Content) error {
	switch c := c.(type) {
	case *ProxySettings:
		old := read[ProxySettings](s, e.Kind, e.Name)
		return s.checkPermissiveMode(c.MutualTLSMode, old != nil && old.MutualTLSMode == permissive)
	case *ServiceSettings:
		old := read[ServiceSettings](s, e.Kind, e.Name)
		return s.checkPermissiveMode(c.MutualTLSMode, old != nil && old.MutualTLSMode == permissive)
	case *Splitter:
		return s.splitCycle(e.Name, c)
	case *Intentions:
		return s.checkJWTProviders(c)
	}
	return nil
}

// checkJWTProviders checks that the referenced JWT providers exist.
func (s *entryView) checkJWTProviders(t *Intentions) error {
	var errs errorList
	for _, name := range slices.Compact(slices.Sorted(slices.Values(t.providers()))) {
		if s.find(JWTProvider, name) == nil {
			errs.addf("Referenced JWT Provider does not exist. Provider Name: %s", name)
		}
	}
	return errs.err()
}

// checkPermissiveMode rejects a switch to permissive mutual TLS unless the mesh entry allows it.
func (s *entryView) checkPermissiveMode(mode string, wasPermissive bool) error {
	if mode != permissive || wasPermissive {
		return nil
	}
	if m := read[MeshSettings](s, Mesh, meshName); m == nil || !m.AllowEnablingPermissiveMutualTLS {
		return invalidf("cannot set MutualTLSMode=%s because AllowEnablingPermissiveMutualTLS=false in the mesh config entry", mode)
	}
	return nil
}

// checkDeletable rejects the deletion of a JWT provider that intentions reference, or of proxy-defaults with an invalid name.
func (s *entryView) checkDeletable(kind, name string) error {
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
			return invalidf("cannot delete jwt provider config entry referenced by an intention. Provider name: %s, intention name: %s", e.Name, other.Name)
		}
	}
	return nil
}

// providers lists the names of the referenced JWT providers.
func (t *Intentions) providers() []string {
	names := t.JWT.names()
	for _, s := range t.Sources {
		for _, p := range s.Permissions {
			if p != nil { // canonicalize rejects nil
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
			if p != nil && p.Name != "" && p.Name != wildcard { // canonicalize rejects nil and ""; the wildcard means any provider
				names = append(names, p.Name)
			}
		}
	}
	return names
}
