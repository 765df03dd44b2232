package peering

import (
	"encoding/asn1"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func readRoot(t *testing.T, path string) []byte {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	return block.Bytes
}

// Vault returns its root together with the chain above it, which is often from OpenSSL. "openssl req -x509" made these files, except
// version1.pem, which is from "openssl x509 -req -signkey".
func TestRootsOfOpenSSLAreAccepted(t *testing.T) {
	paths, err := filepath.Glob("testdata/roots/*.pem")
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		if err := validateRoot(CanonicalPEM(readRoot(t, path))); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestMalformedRootsAreRefused(t *testing.T) {
	der := readRoot(t, "testdata/roots/rsa.pem")
	var outer asn1.RawValue
	if _, err := asn1.Unmarshal(der, &outer); err != nil {
		t.Fatal(err)
	}
	surplus, err := asn1.Marshal(asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: append(outer.Bytes, asn1.NullBytes...)})
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := newIdentity("dc1")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ text, want string }{
		"two certificates": {strings.Repeat(CanonicalPEM(der), 2), "not one certificate"},
		"a private key":    {leaf.PrivateKey, "not one certificate"},
		"truncated":        {CanonicalPEM(der[:100]), "malformed"},
		"a surplus field":  {CanonicalPEM(surplus), "not a well-formed CA"},
		"a leaf":           {leaf.Certificate, "not a well-formed CA"},
	} {
		if err := validateRoot(c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: want %q, got %v", name, c.want, err)
		}
	}
}
