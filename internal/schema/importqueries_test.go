package schema

import (
	"testing"

	"lictor/catalog/preparedquery"
	"lictor/internal/snapshot/consulsnap"
)

func TestImportTemplateWithConditions(t *testing.T) {
	const id = "aaaaaaaa-0000-4000-8000-000000000001"
	for _, service := range []string{`${name.full == "" ? "web" : name.full}`, `${name.full}`} {
		tx, warnings := importSaved(t, savedRow{consulsnap.PreparedQuery,
			savedFields{"ID": id, "Template": savedFields{"Type": preparedquery.PrefixMatch}, "Service": savedFields{"Service": service}}})
		if preparedquery.Queries.Get(tx, id) == nil {
			t.Errorf("%s was dropped: %s", service, warnings)
		}
	}
}
