package extension

import (
	"fmt"
	"slices"
	"strings"
)

// insertOptions place a filter. The zero value is just before the router or TCP proxy, and so after intentions.
type insertOptions struct{ Location, FilterName string }

func (o insertOptions) validate() error {
	switch o.Location {
	case "", "First", "BeforeLast":
	case "BeforeFirstMatch", "AfterFirstMatch", "BeforeLastMatch", "AfterLastMatch":
		if o.FilterName == "" {
			return fmt.Errorf("InsertOptions.FilterName is required for the Location %q", o.Location)
		}
	default:
		return fmt.Errorf("unexpected InsertOptions.Location %q", o.Location)
	}
	return nil
}

// matches compares with Consul's name, to which the JWT filter of intentions and the filters for a peer add suffixes.
func (o insertOptions) matches(name string) bool {
	local, _, _ := strings.Cut(name, "@")
	return name == o.FilterName || strings.TrimSuffix(local, ".intentions") == o.FilterName
}

// insert returns a copy of filters with one more. The last filter stays last, because it is terminal.
func insert[F interface{ GetName() string }](filters []F, o insertOptions, added F) ([]F, error) {
	at := max(len(filters)-1, 0)
	if o.Location == "First" {
		at = 0
	} else if strings.HasSuffix(o.Location, "Match") {
		at = -1
		for i, f := range filters {
			if o.matches(f.GetName()) && (at < 0 || strings.HasSuffix(o.Location, "LastMatch")) {
				at = i
			}
		}
		if at < 0 {
			return nil, fmt.Errorf("InsertOptions.FilterName %q matches no filter", o.FilterName)
		}
		if strings.HasPrefix(o.Location, "After") {
			at++
		}
		if at == len(filters) {
			return nil, fmt.Errorf("InsertOptions: no filter can follow %q", o.FilterName)
		}
	}
	return slices.Insert(slices.Clone(filters), at, added), nil
}
