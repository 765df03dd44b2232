package local

import (
	"fmt"
	"slices"

	"lictor/catalog"
)

// normalizeService returns a copy of d with its ID set and its checks in one list, each with an ID, a name and a token. The copy
// shares nothing with d that this package modifies.
func normalizeService(d *catalog.ServiceDefinition) *catalog.ServiceDefinition {
	n := *d
	n.ID = d.Identity()
	n.Check, n.Checks = nil, nil
	for _, c := range d.AllChecks() {
		copied := *c
		n.Checks = append(n.Checks, &copied)
	}
	for i, c := range n.Checks {
		c.ServiceID = n.ID
		if c.ID == "" {
			c.ID = c.CheckID
		}
		if c.ID == "" && len(n.Checks) == 1 {
			c.ID = "service:" + n.ID
		}
		if c.ID == "" {
			c.ID = fmt.Sprintf("service:%s:%d", n.ID, i+1)
		}
		if c.Name == "" {
			c.Name = "Service '" + n.Name + "' check"
		}
		if c.Token == "" {
			c.Token = n.Token
		}
	}
	return &n
}

// normalizeCheck returns a copy of a standalone check definition with its ID set.
func normalizeCheck(d *catalog.CheckDefinition) *catalog.CheckDefinition {
	n := *d
	n.ID = d.Identity()
	return &n
}

// instanceOf returns the catalog row of a normalized definition.
func instanceOf(d *catalog.ServiceDefinition, node string) *catalog.Instance {
	row := d.Instance(node)
	row.Tags = slices.Clone(row.Tags)
	return row
}

// checkOf returns the catalog row of a normalized definition. An unset interval or timeout is "0s" for a standalone check and ""
// for a check within a service definition.
func checkOf(d *catalog.CheckDefinition, node string, svc *catalog.Instance, standalone bool) *catalog.Check {
	row := d.Check(node, svc)
	row.CheckID = d.ID
	row.ServiceTags = append([]string{}, row.ServiceTags...)
	if !standalone && d.Interval == 0 {
		row.Interval = ""
	}
	if !standalone && d.Timeout == 0 {
		row.Timeout = ""
	}
	return row
}
