package tlsconfig

import "testing"

func TestServerSignature(t *testing.T) {
	ca, message := newTestCA(), []byte("gateways")
	open := func(ca Pair, kind, dc string) *Store {
		return must(Open(testConfig(writeFiles(t, t.TempDir(), ca, issue(ca, kind, dc)))))
	}
	verifier := open(ca, "server", "dc2")
	for name, signer := range map[string]*Store{
		"a client agent": open(ca, "client", "dc1"), "another datacenter": open(ca, "server", "dc3"), "another CA": open(newTestCA(), "server", "dc1"),
	} {
		chain, signature, err := signer.SignAsServer(message)
		if err != nil {
			t.Fatal(err)
		}
		if verifier.VerifyServerSignature("dc1", message, chain, signature) == nil {
			t.Errorf("accepted the signature of %s", name)
		}
	}
	chain, signature, err := open(ca, "server", "dc1").SignAsServer(message)
	if err != nil {
		t.Fatal(err)
	}
	if err := verifier.VerifyServerSignature("dc1", message, chain, signature); err != nil {
		t.Error(err)
	}
	if verifier.VerifyServerSignature("dc1", []byte("changed"), chain, signature) == nil {
		t.Error("accepted a changed message")
	}
	if verifier.VerifyServerSignature("dc1", message, nil, signature) == nil {
		t.Error("accepted a signature without a certificate")
	}
}
