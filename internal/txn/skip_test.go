package txn_test

import (
	"strings"
	"testing"

	"lictor/internal/txn"
)

func TestReadOmitsUnreadableRows(t *testing.T) {
	for _, op := range []string{
		`{"KV":{"Verb":"get","Key":"l"}}`,
		`{"KV":{"Verb":"get-or-empty","Key":"l"}}`,
		`{"KV":{"Verb":"get-or-empty","Key":"missing"}}`,
		`{"Node":{"Verb":"get","Node":{"Node":"n"}}}`,
		`{"Node":{"Verb":"get","Node":{"Node":"missing"}}}`,
		`{"Service":{"Verb":"get","Node":"n","Service":{"ID":"w"}}}`,
		`{"Service":{"Verb":"get","Node":"n","Service":{"ID":"missing"}}}`,
		`{"Check":{"Verb":"get","Check":{"Node":"n","CheckID":"c"}}}`,
		`{"Check":{"Verb":"get","Check":{"Node":"n","CheckID":"wc"}}}`,
		`{"Check":{"Verb":"get","Check":{"Node":"n","CheckID":"missing"}}}`,
	} {
		r, err := newService(t).Read(t.Context(), fakeAuthorizer{"key:read:k": true}, &txn.Read{Ops: parse(t, `[{"KV":{"Verb":"get","Key":"k"}},`+op+`]`)})
		if err != nil || r.Errors != nil || len(r.Results) != 1 || !r.ResultsFilteredByACLs {
			t.Errorf("%s: got %+v, %v", op, r, err)
		}
	}
}

func TestMissingRowsWithOnlyServiceRules(t *testing.T) {
	const deleteCheck = `{"Check":{"Verb":"delete","Check":{"Node":"n","ServiceName":"api","CheckID":`
	for op, want := range map[string]string{
		`{"Service":{"Verb":"get","Node":"n","Service":{"ID":"gone","Service":"api"}}}`:        "doesn't exist",
		`{"Service":{"Verb":"delete","Node":"n","Service":{"ID":"gone","Service":"api"}}}`:     "",
		`{"Service":{"Verb":"delete","Node":"n","Service":{"ID":"gone","Service":"web"}}}`:     "Permission denied",
		`{"Service":{"Verb":"delete","Node":"n","Service":{"ID":"w","Service":"api"}}}`:        "Permission denied",
		`{"Service":{"Verb":"delete-cas","Node":"n","Service":{"ID":"gone","Service":"api"}}}`: "Permission denied",
		deleteCheck + `"gone"}}}`: "",
		deleteCheck + `"wc"}}}`:   "Permission denied",
	} {
		errors, _ := do(t, newService(t), fakeAuthorizer{"service:read:api": true, "service:write:api": true}, parse(t, "["+op+"]"))
		if !strings.Contains(errors, want) || want == "" && errors != "" {
			t.Errorf("%s: got %q, want %q", op, errors, want)
		}
	}
}
