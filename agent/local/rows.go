package local

import (
	"slices"

	"lictor/catalog"
)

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
