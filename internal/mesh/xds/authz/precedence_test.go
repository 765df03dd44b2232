package authz

import (
	"regexp"
	"testing"

	"lictor/internal/mesh/ca"
	"lictor/internal/test/kit/intentioncases"
)

func TestIntentionCasesInRBAC(t *testing.T) {
	intentioncases.Run(t, func(_ *testing.T, c intentioncases.Case) bool {
		p := Policy{DefaultAllow: c.DefaultAllow, TrustDomains: []string{"td.consul"}, Intentions: c.Intentions}
		e := evaluator{spiffeID: ca.ServiceID("td.consul", "dc1", intentioncases.Source).String(), compiled: map[string]*regexp.Regexp{}}
		return e.allows(p.rules(false))
	})
}
