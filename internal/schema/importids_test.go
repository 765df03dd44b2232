package schema

import (
	"strings"
	"testing"

	"lictor/catalog/preparedquery"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/snapshot/consulsnap"
	"lictor/kv"
)

// Consul stores a reference as the client spelled it.
func TestImportLowercasesReferences(t *testing.T) {
	const id = "aaaaaaaa-0000-4000-8000-000000000001"
	upper := strings.ToUpper(id)
	links := []any{savedFields{"ID": upper}}
	tx, _ := importSaved(t,
		savedRow{consulsnap.Register, savedFields{"Node": "n"}},
		savedRow{consulsnap.Session, savedFields{"ID": id, "Node": "n"}},
		savedRow{consulsnap.KVS, savedFields{"Key": "lock", "Session": upper}},
		savedRow{consulsnap.PreparedQuery, savedFields{"ID": upper, "Session": upper, "Service": savedFields{"Service": "web"}}},
		savedRow{consulsnap.Role, savedFields{"ID": id, "Name": "r", "Policies": links}},
		savedRow{consulsnap.Token, savedFields{"AccessorID": id, "SecretID": "s", "Policies": links, "Roles": links}})
	token := aclstore.Tokens.Get(tx, id)
	for name, got := range map[string]string{
		"lock holder":   kv.Entries.Get(tx, "lock").Session,
		"query session": preparedquery.Queries.Get(tx, id).Session,
		"role policy":   aclstore.Roles.Get(tx, id).Policies[0].ID,
		"token policy":  token.Policies[0].ID,
		"token role":    token.Roles[0].ID,
	} {
		if got != id {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
