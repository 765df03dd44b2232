package catalog

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func newExternalStore(t *testing.T, enabled bool) *store {
	s := newStore(t)
	s.RunsExternalChecks = func() bool { return enabled }
	return s
}

func probeOf(serviceID, name string) *Check {
	return &Check{Name: name, ServiceID: serviceID, Definition: CheckTarget{TCP: serviceID + ":1"}}
}

// external returns the registration of a service on the external node "n".
func external(service string, checks ...*Check) Register {
	r := registration("n", service, service, checks...)
	r.NodeMeta = map[string]string{"external-node": "true"}
	return r
}

// wantChecks compares the checks of the node "n" with a list of ID=SERVICE_ID.
func (s *store) wantChecks(want string) {
	s.t.Helper()
	var got []string
	for c := range ChecksOn(s.log.DB().Read(), "n") {
		got = append(got, c.CheckID+"="+c.ServiceID)
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(strings.FieldsSeq(want))) {
		s.t.Errorf("the checks are %v, want %s", got, want)
	}
}

func TestExternalCheckKeepsItsID(t *testing.T) {
	postgres := external("postgres", probeOf("postgres", "tcp"))
	ordinary := func(r Register) Register {
		r.NodeMeta = nil
		return r
	}
	for name, tt := range map[string]struct {
		disabled bool
		requests []Register
		want     string
	}{
		"copied name":    {false, []Register{postgres, external("redis", probeOf("redis", "tcp"))}, "tcp=postgres tcp:redis=redis"},
		"letter case":    {false, []Register{postgres, external("redis", probeOf("redis", "TCP"))}, "tcp=postgres TCP:redis=redis"},
		"pushed status":  {false, []Register{postgres, external("redis", check("tcp", Passing, "redis"))}, "tcp=postgres tcp:redis=redis"},
		"node check":     {false, []Register{postgres, external("redis", probeOf("", "tcp"))}, "tcp=postgres tcp:node="},
		"mark omitted":   {false, []Register{postgres, ordinary(external("redis", probeOf("redis", "tcp")))}, "tcp=postgres tcp:redis=redis"},
		"one request":    {false, []Register{external("a"), external("b", probeOf("a", "tcp"), probeOf("b", "tcp"))}, "tcp=a tcp:b=b"},
		"new ID taken":   {false, []Register{external("a", probeOf("a", "x"), check("x:b", Passing, "a")), external("b", probeOf("b", "x"))}, "x=a x:b=a x:b:b=b"},
		"from the node":  {false, []Register{external("a", probeOf("", "tcp")), external("a", probeOf("a", "tcp"))}, "tcp=a"},
		"not run":        {false, []Register{external("a", check("c", Passing, "a")), external("b", check("c", Passing, "b"))}, "c=b"},
		"ordinary node":  {false, []Register{ordinary(postgres), ordinary(external("redis", probeOf("redis", "tcp")))}, "tcp=redis"},
		"no server runs": {true, []Register{postgres, external("redis", probeOf("redis", "tcp"))}, "tcp=redis"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newExternalStore(t, !tt.disabled)
			for _, r := range tt.requests {
				s.register(r)
			}
			s.wantChecks(tt.want)
			s.register(tt.requests[1])
			s.wantChecks(tt.want)
		})
	}
}

func TestSeparatedExternalCheckIsStable(t *testing.T) {
	s := newExternalStore(t, true)
	postgres, redis := external("postgres", probeOf("postgres", "tcp")), external("redis", probeOf("redis", "tcp"))
	s.register(postgres)
	redis.Checks[0].Status = Passing
	s.register(redis)
	redis.Checks[0].Status = ""
	before := *FindCheck(s.log.DB().Read(), "n", "tcp:redis")
	s.register(postgres)
	s.register(redis)
	s.deregister(Deregister{Node: "n", ServiceID: "postgres"})
	s.register(redis)
	s.wantChecks("tcp:redis=redis")
	if after := FindCheck(s.log.DB().Read(), "n", "tcp:redis"); after.ModifyIndex != before.ModifyIndex || after.Status != Passing {
		t.Errorf("repeating the registrations changed %+v to %+v", before, after)
	}
}

// A separate check of the node would keep all its services out of discovery, because no later registration replaces it.
func TestStatusWithoutServiceIDAddsNoNodeCheck(t *testing.T) {
	postgres := external("postgres", probeOf("postgres", "tcp"))
	for name, definition := range map[string]CheckTarget{"only the status": {}, "with its definition": postgres.Checks[0].Definition} {
		t.Run(name, func(t *testing.T) {
			s := newExternalStore(t, true)
			s.register(postgres)
			s.register(Register{Node: "n", SkipNodeUpdate: true, Check: &Check{CheckID: "tcp", Status: Critical, Definition: definition}})
			s.wantChecks("tcp=")
			s.register(postgres)
			s.wantChecks("tcp=postgres")
		})
	}
}

func TestStatusReachesASeparatedNodeCheck(t *testing.T) {
	s := newExternalStore(t, true)
	s.register(external("postgres", probeOf("postgres", "tcp")))
	s.register(external("postgres", probeOf("", "tcp")))
	s.register(Register{Node: "n", SkipNodeUpdate: true, Check: check("tcp", Passing, "")})
	s.wantChecks("tcp=postgres tcp:node=")
}

func TestNodeWithRunningChecksStaysExternal(t *testing.T) {
	type meta = map[string]string
	probes := []*Check{probeOf("", "tcp")}
	for name, tt := range map[string]struct {
		disabled          bool
		stored, requested []*Check
		given, want       meta
	}{
		"omitted":          {stored: probes, want: meta{"external-node": "true"}},
		"other keys":       {stored: probes, given: meta{"rack": "b"}, want: meta{"external-node": "true", "rack": "b"}},
		"with first check": {requested: probes, want: meta{"external-node": "true"}},
		"false":            {stored: probes, given: meta{"external-node": "false"}, want: meta{"external-node": "false"}},
		"none to run":      {stored: []*Check{check("c", Passing, "")}},
		"no server runs":   {disabled: true, stored: probes},
	} {
		t.Run(name, func(t *testing.T) {
			s := newExternalStore(t, !tt.disabled)
			s.register(external("db", tt.stored...))
			second := external("exporter", tt.requested...)
			second.NodeMeta = tt.given
			s.register(second)
			if got := FindNode(s.log.DB().Read(), "n").Meta; !maps.Equal(got, tt.want) {
				t.Errorf("the metadata is %v, want %v", got, tt.want)
			}
		})
	}
}
