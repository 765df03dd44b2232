package migrate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"

	"lictor/internal/apiclient"
	"lictor/internal/mesh/ca"
)

// checkTargetCA has every Lictor server sign trial certificates with the CA in the backup, before any Consul server is stopped.
// It does not retry, because failed logins can lock the role that Consul still uses.
func checkTargetCA(ctx context.Context, c *cutover) error {
	if c.skipCACheck || c.journal.begun() {
		return nil
	}
	backup, err := os.Open(c.journal.path(backupSnapshot))
	if err != nil {
		return err
	}
	defer backup.Close()
	inv, err := readInventory(backup)
	if err != nil {
		return fmt.Errorf("import the backup to check its CA: %w", err)
	}
	if !inv.ca.Exists() {
		return nil
	}
	c.progress("Checking that the CA can sign")
	if c.inPlace {
		err = tryCAInPlace(ctx, c, &inv.ca)
	} else {
		err = tryCAOnTargets(ctx, c, &inv.ca)
	}
	if err != nil {
		return fmt.Errorf("the CA could not sign after the cutover (to go on anyway, pass -skip-ca-check): %w", err)
	}
	return nil
}

func tryCAOnTargets(ctx context.Context, c *cutover, imported *ca.Candidate) error {
	body, err := json.Marshal(imported)
	if err != nil {
		return err
	}
	for _, api := range c.to {
		err := api.call(ctx, apiclient.Request{Method: http.MethodPost, Path: "/v1/operator/ca/trial", Body: bytes.NewReader(body)}, nil)
		if apiclient.NotFound(err) {
			c.console.Warnf("Warning: %s runs a release that cannot check the CA.\n", api.address)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// tryCAInPlace signs in this process, because the Lictor servers do not run yet. For Vault, that proves something only on a server's host.
func tryCAInPlace(ctx context.Context, c *cutover, imported *ca.Candidate) error {
	if imported.UsesVault() {
		c.console.Warnf("Warning: with -in-place, signing with Vault is checked only on this host, if it is a server. Run lictor migrate check on each server.\n")
		if !slices.ContainsFunc(c.journal.Servers, func(s *oldServer) bool { return isLocalIP(net.ParseIP(s.IP)) }) {
			return nil
		}
	}
	return ca.TryHere(ctx, imported, ca.Subjects{Datacenter: c.journal.Settings.Datacenter}, nil, "")
}

func isLocalIP(ip net.IP) bool {
	addresses, _ := net.InterfaceAddrs() // without them, only loopback addresses count
	return ip.IsLoopback() || slices.ContainsFunc(addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
