package config

import (
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
)

// separateServerServiceID renames each service of a server's files that has the ID of the server's own entry to ID-PORT, because
// the leader would keep replacing it in the catalog. Call it after the definitions are validated.
func (c *Config) separateServerServiceID() {
	if !c.Server.Server {
		return
	}
	for _, s := range c.Checks.Services {
		if !catalog.IsServerServiceID(s.ID) {
			continue
		}
		suffix := "-" + strconv.Itoa(s.DefaultPort())
		id := s.ID + suffix
		for c.Checks.hasService(id) {
			id += suffix
		}
		c.Checks.renameService(s, id, c.Node.Name)
	}
}

func (c *Checks) hasService(id string) bool {
	return slices.ContainsFunc(c.Services, func(s *catalog.ServiceDefinition) bool { return strings.EqualFold(s.ID, id) })
}

// renameService changes the ID of a service and of its sidecar, and each reference to them on the local node. Their checks keep their
// IDs, which heartbeats and sessions use.
func (c *Checks) renameService(s *catalog.ServiceDefinition, id, node string) {
	renamed := map[string]string{s.ID: id}
	if s.Connect != nil && s.Connect.SidecarService != nil {
		renamed[s.ID+"-sidecar-proxy"] = id + "-sidecar-proxy"
	}
	follow := func(reference *string) {
		if next, ok := renamed[*reference]; ok {
			*reference = next
		}
	}
	for _, d := range c.definedChecks() {
		if _, ok := renamed[d.serviceID]; ok {
			d.definition.ID = d.id
		}
		follow(&d.definition.ServiceID)
		if d.definition.AliasNode == "" || strings.EqualFold(d.definition.AliasNode, node) {
			follow(&d.definition.AliasService)
		}
	}
	for _, other := range withSidecars(c.Services) {
		if proxy := other.definition.Proxy; proxy != nil {
			follow(&proxy.DestinationServiceID)
		}
	}
	s.ID = id
}
