package catalog

import "strings"

// IsServerServiceID reports whether the catalog, which ignores the case of IDs, takes an ID for that of the instance that the leader
// registers on each server's node.
func IsServerServiceID(id string) bool { return strings.EqualFold(id, "consul") }
