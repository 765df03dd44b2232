package peering

import (
	"encoding/base64"
	"fmt"
	"net"
	"slices"
	"testing"
)

// An accepted token has what the dialer needs. The input is the token's JSON, because few mutations of base64 would decode.
func FuzzToken(f *testing.F) {
	identity, err := newIdentity("dc1")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(fmt.Appendf(nil, `{"Protocol":%q,"CA":[%q],"ServerAddresses":["[::1]:8503"],"ManualServerAddresses":["host:1"],`+
		`"ServerName":"s","PeerID":"p","EstablishmentSecret":"x","Remote":{"Datacenter":"dc1"}}`, Protocol, identity.Certificate))
	f.Add([]byte(`{"CA":null,"ServerAddresses":[null]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		k, err := decodeToken(base64.StdEncoding.EncodeToString(text))
		if err != nil {
			return
		}
		addresses := slices.Concat(k.ServerAddresses, k.ManualServerAddresses)
		if len(addresses) == 0 || len(k.CA) != 1 || k.EstablishmentSecret == "" {
			t.Errorf("accepted %+v", k)
		}
		for _, address := range addresses {
			if host, _, err := net.SplitHostPort(address); err != nil || host == "" {
				t.Errorf("accepted the address %q: %v", address, err)
			}
		}
	})
}
