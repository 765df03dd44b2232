package local

import (
	"cmp"

	"lictor/catalog"
)

// ServiceToken returns the secret that syncs a service. It reports false if the service is not registered.
func (s *inventory) ServiceToken(id string) (secret string, ok bool) {
	tokens := s.Tokens()
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	if e == nil {
		return "", false
	}
	return cmp.Or(tokens.forEntry(&e.entry), tokens.Default), true
}

// CheckToken is ServiceToken for a check.
func (s *inventory) CheckToken(id string) (secret string, ok bool) {
	tokens := s.Tokens()
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.table.check(id)
	if c == nil {
		return "", false
	}
	return cmp.Or(s.table.checkToken(c, tokens), tokens.Default), true
}

// Expand returns the normalized definitions that a registration would add: the service's, and that of its sidecar.
func (s *registrar) Expand(d *catalog.ServiceDefinition) ([]*catalog.ServiceDefinition, error) {
	all, err := s.sidecars.preview(registration{def: d.Normalized()}, nil)
	var definitions []*catalog.ServiceDefinition
	for _, r := range all {
		definitions = append(definitions, r.def)
	}
	return definitions, err
}
