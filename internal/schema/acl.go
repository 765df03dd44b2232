package schema

import (
	"strings"

	"lictor/raftstore"
)

// WritesACLs reports whether a command changes the ACL tables. Such a command uses no other table.
func WritesACLs(c *raftstore.Command) bool { return strings.HasPrefix(c.Name, "acl.") }
