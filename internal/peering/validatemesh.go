package peering

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"lictor/catalog"
)

// Envoy rejects a whole update for one invalid value. So what a peer says about its mesh is checked before it is sent, and again
// after it is received. The sizes are those of the encoded values, in bytes.
const (
	MaxTrustSize   = 128 << 10
	MaxGatewaySize = 2 << 10
	MaxServiceSize = 2 << 10

	maxTrustDomains = 8
	// maxMeshName keeps a server name within its 255 bytes.
	maxMeshName = 100
)

var (
	trustDomainPattern = regexp.MustCompile(`^[\w-]{1,50}\.consul$`)
	labelPattern       = regexp.MustCompile(`^[\w-]{1,128}$`)
	hostPattern        = regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*\.?$`)
)

// ValidateTrust checks a peer's identities and roots.
func ValidateTrust(t *catalog.PeerTrust) error {
	if err := (&Request{PeerName: t.LocalName}).validate(); err != nil {
		return fmt.Errorf("invalid peering name %.64q", t.LocalName)
	}
	invalid := slices.IndexFunc(t.TrustDomains, func(domain string) bool { return !trustDomainPattern.MatchString(domain) })
	switch {
	case len(t.TrustDomains) == 0 || len(t.TrustDomains) > maxTrustDomains:
		return fmt.Errorf("%d trust domains instead of 1 to %d", len(t.TrustDomains), maxTrustDomains)
	case invalid >= 0:
		return fmt.Errorf("invalid trust domain %.64q", t.TrustDomains[invalid])
	case !labelPattern.MatchString(t.Datacenter):
		return fmt.Errorf("invalid datacenter %.64q", t.Datacenter)
	case len(t.Roots) == 0 || t.Msgsize() > MaxTrustSize:
		return fmt.Errorf("the CA roots are missing or exceed %d KiB", MaxTrustSize>>10)
	}
	for _, root := range t.Roots {
		if err := validateRoot(root); err != nil {
			return fmt.Errorf("invalid CA root: %w", err)
		}
	}
	return nil
}

// validateRoot accepts one certificate in canonical PEM.
func validateRoot(text string) error {
	block, _ := pem.Decode([]byte(text))
	if block == nil || text != CanonicalPEM(block.Bytes) {
		return errors.New("not one certificate in PEM format")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	switch cert.PublicKey.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
	default:
		return errors.New("its key is not RSA, ECDSA or Ed25519")
	}
	isCA := cert.IsCA || cert.Version == 1 // which has no extensions to say so
	if !isCA || !hasExactStructure(block.Bytes) {
		return errors.New("not a well-formed CA certificate")
	}
	return nil
}

// CanonicalPEM encodes a certificate as ValidateTrust expects it.
func CanonicalPEM(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// hasExactStructure reports whether a certificate survives decoding and encoding. Go's parser skips surplus fields, which Envoy's refuses.
func hasExactStructure(der []byte) bool {
	type algorithm struct {
		ID         asn1.ObjectIdentifier
		Parameters asn1.RawValue `asn1:"optional"`
	}
	type attributeSET []struct {
		ID    asn1.ObjectIdentifier
		Value asn1.RawValue
	}
	var cert struct {
		Signed struct {
			Version   int `asn1:"optional,explicit,tag:0"`
			Serial    asn1.RawValue
			Algorithm algorithm
			Issuer    []attributeSET
			Validity  struct{ From, Until asn1.RawValue }
			Subject   []attributeSET
			Key       struct {
				Algorithm algorithm
				Bits      asn1.BitString
			}
			Extensions []struct {
				ID       asn1.ObjectIdentifier
				Critical bool `asn1:"optional"`
				Value    []byte
			} `asn1:"optional,explicit,tag:3"`
		}
		Algorithm algorithm
		Signature asn1.BitString
	}
	if _, err := asn1.Unmarshal(der, &cert); err != nil {
		return false
	}
	again, err := asn1.Marshal(cert)
	return err == nil && slices.Equal(again, der)
}

// ValidHost reports whether Envoy accepts an IP address or host name.
func ValidHost(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Zone() == ""
	}
	return len(host) <= 253 && hostPattern.MatchString(host)
}

// ValidateGateway checks one of a peer's mesh gateways.
func ValidateGateway(g *catalog.PeerGateway) error {
	for _, a := range []catalog.ServiceAddress{g.LAN, g.WAN} {
		if !ValidHost(a.Address) || a.Port < 1 || a.Port > 65535 {
			return fmt.Errorf("invalid address %.64q or port %d of a mesh gateway", a.Address, a.Port)
		}
	}
	if !ValidCatalogName(g.Node) || g.Msgsize() > MaxGatewaySize || !slices.Contains([]string{catalog.Passing, catalog.Warning, catalog.Critical}, g.Status) {
		return fmt.Errorf("invalid node %.64q or status %.32q of a mesh gateway", g.Node, g.Status)
	}
	return nil
}

// ValidateGatewayCount checks how many mesh gateways a peer lists.
func ValidateGatewayCount(n int) error {
	if n > maxGateways {
		return fmt.Errorf("more than %d mesh gateways", maxGateways)
	}
	return nil
}

// ValidMeshName reports whether a service's name can be part of a TLS server name.
func ValidMeshName(name string) bool {
	return len(name) <= maxMeshName && hostPattern.MatchString(name) && name[len(name)-1] != '.'
}

// ValidateService checks a mesh service that a peer exports.
func ValidateService(s *catalog.PeerService) error {
	for _, name := range append([]string{s.Service}, s.Targets...) {
		if !ValidMeshName(name) {
			return fmt.Errorf("service name %.64q must be a DNS name of at most %d bytes", name, maxMeshName)
		}
	}
	if !slices.Contains([]string{"tcp", "http", "http2", "grpc"}, s.Protocol) {
		return fmt.Errorf("service %q has the unknown protocol %.32q", s.Service, s.Protocol)
	}
	if s.Msgsize() > MaxServiceSize {
		return fmt.Errorf("service %q has too many targets", s.Service)
	}
	return nil
}
