package txn_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
)

func TestTransactionStopsNoExternalCheck(t *testing.T) {
	node := func(verb, meta string) string {
		return fmt.Sprintf(`{"Node":{"Verb":%q,"Node":{"Node":"ext","Address":"10.0.0.2","Meta":{%s}}}}`, verb, meta)
	}
	service := func(verb, id string) string {
		return fmt.Sprintf(`{"Service":{"Verb":%q,"Node":"ext","Service":{"Service":%q}}}`, verb, id)
	}
	check := func(verb, serviceID string, index int) string {
		return fmt.Sprintf(`{"Check":{"Verb":%q,"Check":{"Node":"ext","CheckID":"tcp","ServiceID":%q,"ModifyIndex":%d,"Definition":{"TCP":"db:1"}}}}`,
			verb, serviceID, index)
	}
	marked := node("set", `"external-node":"true"`)
	a, b := service("set", "a")+","+check("set", "a", 0), service("set", "b")+","+check("set", "b", 0)
	for name, tt := range map[string]struct {
		ops  []string
		want string // the mark, and ID=SERVICE_ID for each check
	}{
		"copied ID":        {[]string{b}, "true tcp:b=b tcp=a"},
		"repeated":         {[]string{b, a, b}, "true tcp:b=b tcp=a"},
		"only a status":    {[]string{`{"Check":{"Verb":"set","Check":{"Node":"ext","CheckID":"tcp","Status":"critical"}}}`}, "true tcp="},
		"mark omitted":     {[]string{node("set", "")}, "true tcp=a"},
		"unmarked":         {[]string{node("set", `"external-node":"false"`), b}, "false tcp=b"},
		"instance deleted": {[]string{service("delete", "a"), b}, "true tcp=b"},
		"check deleted":    {[]string{check("delete", "", 0), b}, "true tcp=b"},
		"check replaced":   {[]string{check("delete", "", 0), node("set", ""), b}, "true tcp=b"},
		"node replaced":    {[]string{node("delete", ""), node("set", ""), b}, "tcp=b"},
		"all in one":       {[]string{node("delete", ""), marked, b, a}, "true tcp:a=a tcp=b"},
		"check-and-set":    {[]string{service("set", "b"), check("cas", "b", 15)}, "true tcp=b"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t)
			s.Catalog.RunsExternalChecks = func() bool { return true }
			for _, ops := range [][]string{{marked, a}, tt.ops} {
				if errors, _ := do(t, s, acl.AllowAll(), parse(t, "["+strings.Join(ops, ",")+"]")); errors != "" {
					t.Fatal(errors)
				}
			}
			tx := s.Log.DB().Read()
			var checks []string
			for c := range catalog.ChecksOn(tx, "ext") {
				checks = append(checks, c.CheckID+"="+c.ServiceID)
			}
			slices.Sort(checks)
			if got := strings.TrimSpace(catalog.FindNode(tx, "ext").Meta["external-node"] + " " + strings.Join(checks, " ")); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
