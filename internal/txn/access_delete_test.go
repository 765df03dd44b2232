package txn_test

import (
	"strings"
	"testing"
)

func TestNodeWriteDeletesNoServiceOrServiceCheck(t *testing.T) {
	for _, op := range []string{
		`{"Service":{"Verb":"delete","Node":"n","Service":{"ID":"w","Service":"web"}}}`,
		`{"Service":{"Verb":"delete-cas","Node":"n","Service":{"ID":"w","Service":"web"}}}`,
		`{"Check":{"Verb":"delete","Check":{"Node":"n","CheckID":"wc"}}}`,
		`{"Check":{"Verb":"delete-cas","Check":{"Node":"n","CheckID":"wc"}}}`,
	} {
		errors, _ := do(t, newService(t), fakeAuthorizer{"node:write:n": true}, parse(t, "["+op+"]"))
		if !strings.Contains(errors, "Permission denied") {
			t.Errorf("%s: got %q", op, errors)
		}
	}
}
