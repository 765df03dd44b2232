package configentry_test

import (
	"testing"

	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/intentioncases"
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
