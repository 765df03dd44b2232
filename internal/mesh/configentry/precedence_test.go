package configentry_test

import (
	"testing"

	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/intentioncases"
)

func TestIntentionCasesInCheck(t *testing.T) {
	intentioncases.Run(t, func(t *testing.T, c intentioncases.Case) bool {
		verdict, _, err := c.Service.Check(c.Tx, acl.AllowAll(), &configentry.CheckCall{Source: intentioncases.Source, Destination: intentioncases.Destination})
		if err != nil {
			t.Fatal(err)
		}
		return verdict.Allowed
	})
}

func TestIntentionCasesInDecidingSource(t *testing.T) {
	intentioncases.Run(t, func(_ *testing.T, c intentioncases.Case) bool {
		if match, _ := configentry.NewLookup(c.Tx).DecidingSource(intentioncases.Source, intentioncases.Destination); match != nil {
			return match.Action == configentry.Allow
		}
		return c.DefaultAllow
	})
}

func TestIntentionCasesInReach(t *testing.T) {
	intentioncases.Run(t, func(t *testing.T, c intentioncases.Case) bool {
		reachable := configentry.ReachOf(c.Tx, intentioncases.Source, c.DefaultAllow).Allows(intentioncases.Destination)
		match, _ := configentry.NewLookup(c.Tx).DecidingSource(intentioncases.Source, intentioncases.Destination)
		if match == nil || len(match.Permissions) == 0 {
			return reachable
		}
		if !reachable {
			t.Error("an L7 intention must make its destination reachable")
		}
		return false // the cases are connections without a request
	})
}
