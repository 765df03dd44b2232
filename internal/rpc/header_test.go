package rpc

import "testing"

func TestHeaderFlagsRoundTripAndHopLimit(t *testing.T) {
	for hops := range uint8(MaxHops + 1) {
		for _, direct := range []bool{false, true} {
			h := requestHeader{Header: Header{Token: "t", Datacenter: "dc2", Direct: direct, Hops: hops}, method: "A.B"}
			if err := h.check(); err != nil {
				t.Fatal(err)
			}
			got, args, err := parseRequestHeader(h.append(nil))
			if err != nil || len(args) != 0 || got != h {
				t.Errorf("%+v became %+v, %v", h, got, err)
			}
		}
	}
	if err := (&requestHeader{Header: Header{Hops: MaxHops + 1}}).check(); err == nil {
		t.Error("check accepted more than MaxHops")
	}
}

func TestHeaderFieldsReachOnlyPeersThatKnowThem(t *testing.T) {
	sent := Header{Token: "t", Hops: MaxHops, Source: "192.0.2.9", Note: "why"}
	second := sent
	sent.Agent, sent.Diagnosis = true, true
	third := sent
	sent.Repeat = true
	for version, want := range map[uint16]Header{1: {Token: "t", Hops: MaxHops}, 2: second, 3: third, 4: sent} {
		h := requestHeader{Header: sent, method: "A.B", version: version}
		encoded := h.append(nil)
		got, args, err := parseRequestHeader(append(encoded, 7))
		if err != nil || got.Header != want || len(args) != 1 || len(encoded) != h.size() {
			t.Errorf("version %d: got %+v, %v, %v", version, got, args, err)
		}
	}
}

func TestSourceDefaultsToThePeer(t *testing.T) {
	for _, c := range [][3]string{{"", "10.0.0.1", "10.0.0.1"}, {"::1", "10.0.0.1", "10.0.0.1"}, {"10.0.0.2", "10.0.0.1", "10.0.0.2"}, {"127.0.0.5", "127.0.0.1", "127.0.0.5"}} {
		if got := sourceOr(c[0], c[1]); got != c[2] {
			t.Errorf("sourceOr(%q, %q) = %q", c[0], c[1], got)
		}
	}
}
