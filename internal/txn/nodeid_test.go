package txn_test

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

func TestGetNodeByIDSeesEarlierOperations(t *testing.T) {
	const id = "aaaaaaaa-0000-4000-8000-00000000000a"
	op := func(verb, name, id string) string {
		return `{"Node":{"Verb":"` + verb + `","Node":{"Node":"` + name + `","ID":"` + id + `"}}}`
	}
	for name, c := range map[string]struct {
		ops  []string
		want string // "" if no node has the ID
	}{
		"created":        {[]string{op("get", "", id)}, "a"},
		"ID before name": {[]string{op("get", "n", strings.ToUpper(id))}, "a"},
		"renamed":        {[]string{op("set", "b", id), op("get", "", id)}, "b"},
		"deleted":        {[]string{op("delete", "A", ""), op("get", "", id)}, ""},
		"replaced":       {[]string{op("set", "a", "b"+id[1:]), op("get", "", id)}, ""},
	} {
		ops := parse(t, "["+op("set", "a", id)+","+strings.Join(c.ops, ",")+"]")
		r, err := newService(t).Write(t.Context(), acl.AllowAll(), &ops)
		got := ""
		if len(r.Results) > 0 {
			got = r.Results[len(r.Results)-1].Node.Node
		}
		if err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, %v; want %q", name, got, r.Errors, err, c.want)
		}
	}
}
