package schema

import (
	"testing"

	"lictor/catalog/preparedquery"
	"lictor/internal/snapshot/consulsnap"
	"lictor/raftstore"
)

func TestImportTemplateWithConditions(t *testing.T) {
	const id = "aaaaaaaa-0000-4000-8000-000000000001"
	for service, required := range map[string]bool{`${name.full == "" ? "web" : name.full}`: true, `${name.full}`: false} {
		tx, warnings := importSaved(t, savedRow{consulsnap.PreparedQuery,
			savedFields{"ID": id, "Template": savedFields{"Type": preparedquery.PrefixMatch}, "Service": savedFields{"Service": service}}})
		if preparedquery.Queries.Get(tx, id) == nil {
			t.Errorf("%s was dropped: %s", service, warnings)
		}
		if got := raftstore.RequiredReleases.Get(tx, preparedquery.ConditionsFeature) != nil; got != required {
			t.Errorf("%s: the server feature is required: %t", service, got)
		}
	}
}
