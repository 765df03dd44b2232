package httpapi

import (
	"net/http/httptest"
	"slices"
	"testing"
)

// declaredFlags returns the flags of all routes, and those that docs/reference/api.md describes.
func declaredFlags() []string {
	names := []string{"stale", "consistent", "cached", "leader", "pretty", "diagnosis"}
	for _, rt := range routeTable(nil) {
		for _, b := range rt.bindings {
			for _, o := range b.operations {
				for _, p := range o.Params {
					if p.Type == "flag" {
						names = append(names, p.Name)
					}
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestFalseTurnsEveryFlagOff(t *testing.T) {
	for _, name := range declaredFlags() {
		alwaysOn := name == "recurse" || name == "keys" || name == "raw"
		for value, on := range map[string]bool{"": true, "true": true, "1": true, "false": false, "False": false, "0": false} {
			r := httptest.NewRequest(get, "/v1/any?"+name+"="+value, nil)
			if err := checkParameters(r); err != nil {
				t.Fatal(err)
			}
			if got := parameters(r).Has(name); got != (on || alwaysOn) {
				t.Errorf("?%s=%s: set is %t", name, value, got)
			}
		}
	}
}

func TestFalseStaysTheValueOfOtherParameters(t *testing.T) {
	r := httptest.NewRequest(put, "/v1/any?cas=0&enable=false&tag=false", nil)
	if err := checkParameters(r); err != nil {
		t.Fatal(err)
	}
	if got := parameters(r).Encode(); got != r.URL.RawQuery {
		t.Errorf("got %s", got)
	}
}
