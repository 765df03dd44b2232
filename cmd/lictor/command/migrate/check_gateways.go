package migrate

import (
	"crypto/x509"
	"fmt"
	"os"
	"slices"

	"lictor/agent/config"
	"lictor/internal/foundation/tlsconfig"
)

const gatewayFederationGuide = "See docs/reference/migration.md#federation-through-mesh-gateways."

// checkGatewayFederation checks that a Lictor server can take the place of those that federate through mesh gateways.
func (k *clusterCheck) checkGatewayFederation() {
	report := k.warn // as in the cutover, a single datacenter does not need the feature
	if k.federated {
		report = k.block
	}
	k.warn("The servers are set to federate through mesh gateways. Lictor was run in such a federation only with Consul 1.16.4.",
		"Rehearse the cutover on a copy of the federation. "+gatewayFederationGuide)
	switch c := k.config; {
	case c == nil || !c.Server.Server:
		k.warn("The servers' settings and certificates for federation through mesh gateways were not checked.",
			"Run the check with the configuration of each Lictor server.")
	case !c.WantsGatewayFederation():
		report("This server would not federate through mesh gateways, and could not reach the other datacenters.",
			"Set connect.enable_mesh_gateway_wan_federation, and correct the cause of any warning about that key. "+gatewayFederationGuide)
	default:
		if text, err := os.ReadFile(c.TLS.InternalRPC.CertFile); err != nil { // it may be on another host
			k.warn(fmt.Sprintf("The server's certificate for federation through mesh gateways was not checked: %v.", err),
				"Run the check on that server, as a user who can read the file.")
		} else if err := checkGatewayCertificate(c, text); err != nil {
			report(fmt.Sprintf("The server's certificate does not work through mesh gateways: %v.", err),
				"Issue one with \"lictor tls cert create -server -node NAME\". "+gatewayFederationGuide)
		}
	}
}

// checkGatewayCertificate requires the node's own server name too, which only Consul datacenters verify.
func checkGatewayCertificate(c *config.Config, text []byte) error {
	chain, err := tlsconfig.Parse(text)
	if err != nil {
		return err
	}
	leaf, name := chain[0], tlsconfig.ServerName(c.Node.Datacenter, c.DNS.Domain)
	for _, name := range []string{name, c.Node.Name + "." + name} {
		if leaf.VerifyHostname(name) != nil {
			return fmt.Errorf("it lacks the name %s", name)
		}
	}
	permits := func(usage x509.ExtKeyUsage) bool { return slices.Contains(leaf.ExtKeyUsage, usage) }
	if len(leaf.ExtKeyUsage) > 0 && !permits(x509.ExtKeyUsageAny) && (!permits(x509.ExtKeyUsageServerAuth) || !permits(x509.ExtKeyUsageClientAuth)) {
		return fmt.Errorf("%s must permit both server and client authentication", c.TLS.InternalRPC.CertFile)
	}
	return nil
}
