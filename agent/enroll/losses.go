package enroll

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"lictor/agent/config"
	"lictor/agent/router"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

// Losses describes the ACL rules and certificate names that an existing agent has, and that Adopt with a join token would not give it.
func (h *Host) Losses(ctx context.Context, former *config.Config) ([]string, error) {
	tokens, err := h.formerTokens(former)
	if err != nil {
		return nil, err
	}
	q, err := h.adoptionRequest(former, "")
	if err != nil {
		return nil, err
	}
	addresses, errs := h.configuredServers(ctx)
	for _, address := range addresses[:min(len(addresses), maxServers)] {
		resolved, err := h.resolveToken(ctx, q, address, tokens.Agent())
		if err == nil || errors.Is(err, acl.ErrNotFound) {
			return append(lostRules(resolved.Policies, former.Node.Name), lostNames(q.client[0].Leaf, former)...), nil
		}
		errs = errors.Join(errs, fmt.Errorf("read the agent token's permissions from %s: %w", address, err))
	}
	return nil, q.explainUntrusted(errs)
}

func (h *Host) resolveToken(ctx context.Context, q *request, address, secret string) (resolved aclstore.Resolution, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args, err := rpc.Append(nil, &struct{}{})
	if err != nil {
		return resolved, err
	}
	conn, err := h.connect(ctx, q, address)
	if err != nil {
		return resolved, err
	}
	defer conn.Close()
	pool := rpc.NewPool(rpc.PoolConfig{Sentinels: router.Sentinels, Dial: func(context.Context, rpc.Target) (net.Conn, error) { return conn.Conn, nil }})
	defer pool.Stop()
	reply, err := pool.Call(ctx, rpc.Target{Address: address}, rpc.Header{Token: secret}, aclstore.ResolveMethod.Name, args)
	if err == nil {
		err = rpc.Decode(reply, &resolved)
	}
	return resolved, err
}

// lostRules describes the rules that grant more than the node's identity.
func lostRules(policies []*aclstore.Policy, node string) (lost []string) {
	for _, p := range policies {
		rules, err := acl.ParseRules(p.Rules)
		if err != nil {
			lost = append(lost, "the agent token's policy "+p.Name)
		}
		for _, r := range rules {
			ownNode := r.Resource == acl.Node && !r.Prefix && r.Name == node
			readsServices := (r.Resource == acl.Service || r.Resource == acl.Intention) && r.Level == acl.LevelRead
			if !ownNode && !readsServices && r.Level != acl.LevelDeny {
				lost = append(lost, fmt.Sprintf("the agent token's rule %s of the policy %s", r, p.Name))
			}
		}
	}
	return lost
}

// lostNames describes the names and addresses that the operator has added to a certificate.
func lostNames(cert *x509.Certificate, c *config.Config) (lost []string) {
	id := c.Identity()
	local := id.Datacenter + "." + id.Domain
	standard := []string{"localhost", "127.0.0.1", "::1", c.Network.Endpoints.Advertise.String(), "server." + local, "client." + local}
	if id.Server {
		standard = append(standard, "consul.service."+id.Domain, "consul.service."+local)
	}
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, name := range names {
		if !slices.Contains(standard, name) {
			lost = append(lost, "the certificate name "+name+", unless the join token adds it")
		}
	}
	return lost
}
