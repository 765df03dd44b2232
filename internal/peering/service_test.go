package peering

import "testing"

func TestPeerNames(t *testing.T) {
	for name, valid := range map[string]bool{
		"east-1": true, "tokens": true,
		"": false, "East": false, "a.b": false, "-a": false, "token": false, "establish": false,
	} {
		if err := (&Request{PeerName: name}).validate(); (err == nil) != valid {
			t.Errorf("name %q: want valid %t, got %v", name, valid, err)
		}
	}
}
