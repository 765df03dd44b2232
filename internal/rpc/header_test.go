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

func TestHeaderKeepsEveryField(t *testing.T) {
	sent := Header{Token: "t", Hops: MaxHops, Source: "192.0.2.9", Note: "why", Agent: true, Diagnosis: true, Repeat: true}
	h := requestHeader{Header: sent, method: "A.B"}
	encoded := h.append(nil)
	got, args, err := parseRequestHeader(append(encoded, 7))
	if err != nil || got.Header != sent || len(args) != 1 || len(encoded) != h.size() {
		t.Errorf("got %+v, %v, %v", got, args, err)
	}
}

func TestSourceDefaultsToThePeer(t *testing.T) {
	for _, c := range [][3]string{{"", "10.0.0.1", "10.0.0.1"}, {"::1", "10.0.0.1", "10.0.0.1"}, {"10.0.0.2", "10.0.0.1", "10.0.0.2"}, {"127.0.0.5", "127.0.0.1", "127.0.0.5"}} {
		if got := sourceOr(c[0], c[1]); got != c[2] {
			t.Errorf("sourceOr(%q, %q) = %q", c[0], c[1], got)
		}
	}
}
