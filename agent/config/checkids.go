package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"lictor/catalog"
)

// A checkBlock is one check block of a service.
type checkBlock struct {
	definition *catalog.CheckDefinition
	origin     Origin
}

// checkBlocks decodes the value of a service's check key. Unlike other blocks, these are not merged: the last becomes Check, and
// listCheckBlocks adds all to Checks. Empty blocks, which templates leave, do not count.
func (d *decoder) checkBlocks(s *catalog.ServiceDefinition, key string, v *value) {
	if v.kind == nullKind || !d.allObjects(key, v) {
		return
	}
	for _, object := range v.objects() {
		previous := checkBlock{s.Check, d.origins[key]}
		var next *catalog.CheckDefinition
		d.decode(reflect.ValueOf(&next).Elem(), key, object)
		switch {
		case isEmptyCheck(s.Check):
			s.Check = next
		case isEmptyCheck(next):
			d.origins[key] = previous.origin
		default:
			d.earlierBlocks[s] = append(d.earlierBlocks[s], previous)
			s.Check = next
		}
	}
}

func isEmptyCheck(c *catalog.CheckDefinition) bool { return c == nil || reflect.ValueOf(*c).IsZero() }

// listCheckBlocks moves the repeated check blocks of each service and sidecar to its Checks.
func (d *decoder) listCheckBlocks(c *Checks) {
	for _, s := range withSidecars(c.Services) {
		earlier := d.earlierBlocks[s.definition]
		if len(earlier) == 0 {
			continue
		}
		for _, block := range earlier {
			c.Revived = append(c.Revived, fmt.Sprintf("the check block of service %q at %s:%d", s.id, block.origin.File, block.origin.Line))
		}
		for _, block := range s.orderBlocks(earlier, checkBlock{s.definition.Check, d.origins[s.key+".check"]}) {
			d.origins[fmt.Sprintf("%s.checks[%d]", s.key, len(s.definition.Checks))] = block.origin
			s.definition.Checks = append(s.definition.Checks, block.definition)
		}
		s.definition.Check = nil
	}
}

// orderBlocks returns the blocks in the order in which they follow Checks. The last block keeps the ID that it would have alone,
// because heartbeats use it. An earlier block with the ID of a later one gets a default ID.
func (s definedService) orderBlocks(earlier []checkBlock, last checkBlock) []checkBlock {
	seen := map[string]bool{last.definition.ID: true}
	for _, block := range slices.Backward(earlier) {
		if seen[block.definition.ID] {
			block.definition.ID = ""
		}
		seen[block.definition.ID] = true
	}
	if len(s.definition.Checks) > 0 { // the position determines the default ID
		return slices.Insert(earlier, 0, last)
	}
	last.definition.ID = cmp.Or(last.definition.ID, "service:"+s.id)
	return append(earlier, last)
}

// A definedService is a service or sidecar, with its ID and its key in the configuration.
type definedService struct {
	definition *catalog.ServiceDefinition
	id, key    string
	position   int // in services; a sidecar has that of its service
}

// withSidecars lists services in the order in which the agent registers them.
func withSidecars(services []*catalog.ServiceDefinition) (all []definedService) {
	for i, s := range services {
		key := fmt.Sprintf("services[%d]", i)
		all = append(all, definedService{s, s.Identity(), key, i})
		if s.Connect != nil && s.Connect.SidecarService != nil {
			all = append(all, definedService{s.Connect.SidecarService, s.Identity() + "-sidecar-proxy", key + ".connect.sidecar_service", i})
		}
	}
	return all
}

// A definedCheck is a check, with the IDs that the agent gives to it and to its service. serviceID is empty for a node check.
type definedCheck struct {
	definition         *catalog.CheckDefinition
	id, serviceID, key string
}

// definedChecks lists the checks in the order in which the agent registers them. It omits those of replaced services.
func (c *Checks) definedChecks() (all []definedCheck) {
	last := map[string]int{}
	for i, s := range c.Services {
		last[s.Identity()] = i
	}
	for _, s := range withSidecars(c.Services) {
		if last[c.Services[s.position].Identity()] != s.position {
			continue
		}
		identified := *s.definition
		identified.ID = s.id
		normalized := identified.Normalized().Checks
		for i, d := range s.definition.AllChecks() {
			all = append(all, definedCheck{d, normalized[i].ID, s.id, s.key})
		}
	}
	for i, d := range c.Checks {
		all = append(all, definedCheck{d, d.Identity(), d.ServiceID, fmt.Sprintf("checks[%d]", i)})
	}
	return all
}

// rejectReservedCheckID rejects the ID of the check that the leader maintains for each node, because the two would replace each other.
// The catalog ignores the case of IDs.
func (c *Checks) rejectReservedCheckID(r *report) {
	for _, d := range c.definedChecks() {
		if strings.EqualFold(d.id, catalog.SerfHealth) {
			r.reject(d.key, "the check ID %q belongs to the node's own check: use another ID", d.id)
		}
	}
}

// separateCheckIDs renames each check whose ID a later check of another service or of the node has, or any later check in another
// letter case, so that both run. Call it before lastByID, which changes the positions that lead to a definition's file.
func (c *Checks) separateCheckIDs() {
	type identity struct{ id, serviceID string }
	all := c.definedChecks()
	owners := map[string]identity{} // by lower-case ID, as the catalog compares them
	for _, d := range all {
		owners[strings.ToLower(d.id)] = identity{d.id, d.serviceID}
	}
	for _, d := range all {
		own := identity{d.id, d.serviceID}
		if d.id == "" || owners[strings.ToLower(d.id)] == own {
			continue
		}
		id := catalog.DisplacedCheckID(d.id, d.serviceID, func(id string) bool {
			owner, found := owners[strings.ToLower(id)]
			return found && owner != own // a service that repeats an ID replaces its own check
		})
		d.definition.ID, owners[strings.ToLower(id)] = id, own
		c.Revived = append(c.Revived, fmt.Sprintf("the check %q, which runs as %q", d.id, id))
		if d.definition.Type() == catalog.TypeTTL {
			c.follow(id, d.id)
		}
	}
}

func (c *Checks) follow(id, heartbeatID string) {
	if c.Follows == nil {
		c.Follows = map[string]string{}
	}
	c.Follows[id] = heartbeatID
}
