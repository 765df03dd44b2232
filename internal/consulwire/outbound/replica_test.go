package outbound

import (
	"testing"

	aclstore "lictor/internal/acl/store"
	wire "lictor/internal/consulwire"
	"lictor/internal/mesh/ca"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
)

// A restarted Consul leader answers reads in any other mode with old data while it replays its log.
func TestSecondaryReadsConsulPrimaryConsistently(t *testing.T) {
	type request struct {
		method string
		args   any
	}
	requests := []request{
		{ca.SignIntermediateMethod.Name, &ca.CSRRequest{}},
		{aclstore.ResolveGlobalMethod.Name, &aclstore.ResolveGlobalRequest{Datacenter: "dc2"}},
	}
	for _, kind := range []string{"acl-policies", "acl-roles", "acl-tokens", "config-entries"} {
		requests = append(requests,
			request{replicator.ListMethod.Name, &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: kind}}}},
			request{replicator.FetchMethod.Name, &replicator.FetchRequest{Kind: kind, Keys: []string{"id"}}})
	}
	requests = append(requests, request{replicator.ListMethod.Name, &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-roles", Index: 7}}}})
	primary := aclServer(fields{}, `operator = "write" service_prefix "" { policy = "read" intentions = "read" }`)
	for _, version := range []string{"1.7.3", "1.21.4"} {
		for _, r := range requests {
			reads := 0
			c := clientOf(version, func(method string, args fields) any {
				if method == "ConnectCA.SignIntermediate" {
					return "certificate"
				}
				reads++
				if args["RequireConsistent"] != true || args["AllowStale"] == true {
					t.Errorf("%s on %s: %s is not a consistent read", r.method, version, method)
				}
				return primary(method, args)
			})
			if _, err := c.Call(t.Context(), rpc.Header{Token: "secret"}, r.method, encoded(t, r.args)); err != nil || reads == 0 {
				t.Errorf("%s %+v on %s: %d reads, error %v", r.method, r.args, version, reads, err)
			}
		}
	}
}

// Consul 1.7 has separate lists of config entries and intentions. If the listing had the intentions' index but not an entry that was
// written just before them, the secondary would block on that index and never replicate the entry.
func TestListingIncludesEveryWriteUpToItsIndex(t *testing.T) {
	primary := aclServer(fields{}, `operator = "write" service_prefix "" { policy = "read" intentions = "read" }`)
	written := false
	c := clientOf("1.7.3", func(method string, args fields) any {
		switch {
		case method == "Intention.List":
			written = true // an entry at index 11, and an intention at 12
			return fields{"Index": 12}
		case method == "ConfigEntry.ListAll" && written:
			packed, _ := wire.Encode(1, "service-defaults", fields{"Name": "web", "ModifyIndex": 11}, fields{"Index": 11})
			return packed
		}
		return primary(method, args)
	})
	request := &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "config-entries"}}}
	reply, err := c.Call(t.Context(), rpc.Header{Token: "secret"}, replicator.ListMethod.Name, encoded(t, request))
	var listing replicator.Listing
	if err != nil || rpc.Decode(reply, &listing) != nil {
		t.Fatal(err)
	}
	if got := listing.Kinds[0]; got.Index != 12 || len(got.Stubs) != 1 {
		t.Errorf("the listing has index %d and %d entries, want 12 and 1", got.Index, len(got.Stubs))
	}
}
