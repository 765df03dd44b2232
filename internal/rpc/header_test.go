package rpc

import "testing"

func TestHeaderFlagsRoundTripAndHopLimit(t *testing.T) {
	for hops := range uint8(MaxHops + 1) {
		for _, direct := range []bool{false, true} {
			h := requestHeader{Header: Header{Token: "t", Datacenter: "dc2", Direct: direct, Hops: hops}, method: "A.B"}
			if err := h.check(); err != nil {
				t.Fatal(err)
			}
			got, args, err := parseRequestHeader(h.append(nil), new(interner))
			if err != nil || len(args) != 0 || got != h {
				t.Errorf("%+v became %+v, %v", h, got, err)
			}
		}
	}
	if err := (&requestHeader{Header: Header{Hops: MaxHops + 1}}).check(); err == nil {
		t.Error("check accepted more than MaxHops")
	}
}
