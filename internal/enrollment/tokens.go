package enrollment

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
)

const maxDescription = 256

// CreateToken serves CreateTokenMethod. It requires acl:write and operator:write.
func (s *Service) CreateToken(ctx context.Context, az acl.Authorizer, r *TokenRequest) (created CreatedToken, err error) {
	if err := requireAdmin(az); err != nil {
		return created, err
	}
	ttl, err := r.normalize()
	if err != nil {
		return created, err
	}
	err = s.update(ctx, func(tx *state.Tx, c *Cluster) (*Change, error) {
		if err := c.Authority.checkNames(r); err != nil {
			return nil, err
		}
		token, err := c.Authority.newJoinToken(r.Role)
		if err != nil {
			return nil, err
		}
		change := new(Change)
		if r.Role == RoleDatacenter {
			token.Datacenter = r.Datacenter
			if change.Cluster, err = s.planFederation(tx, c, r.Datacenter); err != nil {
				return nil, err
			}
		}
		record := token.record(r.Description, ttl)
		record.Datacenter = r.Datacenter
		record.MaxUses, record.DNSNames, record.IPAddresses, record.ReuseNames = r.MaxUses, r.DNSNames, r.IPAddresses, r.ReuseNames
		created = CreatedToken{TokenRecord: record.redacted(), Token: token.Encode()}
		change.JoinTokens = []TokenRecord{record}
		change.DeleteJoinTokens, err = evictJoinToken(tx)
		return change, err
	})
	return created, err
}

// normalize validates the request and returns the token's TTL.
func (r *TokenRequest) normalize() (ttl time.Duration, err error) {
	if ttl, err = time.ParseDuration(cmp.Or(r.TTL, defaultTTL(r.Role).String())); err != nil || ttl < 0 {
		return 0, rpc.Errorf(rpc.Invalid, "TTL must be a duration such as 24h, or 0 for no expiry")
	}
	switch {
	case r.ReuseNames && r.Role != RoleClient:
		return 0, rpc.Errorf(rpc.Invalid, "only a join token for clients can reuse names")
	case r.MaxUses < 0:
		return 0, rpc.Errorf(rpc.Invalid, "MaxUses must not be negative")
	case len(r.Description) > maxDescription:
		return 0, rpc.Errorf(rpc.Invalid, "the description must have at most %d bytes", maxDescription)
	case len(r.IPAddresses) > maxNames:
		return 0, rpc.Errorf(rpc.Invalid, "at most %d IP addresses are allowed", maxNames)
	}
	for i, text := range r.IPAddresses {
		if r.IPAddresses[i] = canonicalIP(text); r.IPAddresses[i] == "" {
			return 0, rpc.Errorf(rpc.Invalid, "%.64q is not an IP address", text)
		}
	}
	if r.Role == RoleDatacenter || r.Datacenter != "" {
		return ttl, r.normalizeDatacenter()
	}
	r.DNSNames, err = normalizeNames(r.DNSNames, true)
	return ttl, cmp.Or(validateRole(r.Role), err)
}

func (r *TokenRequest) normalizeDatacenter() error {
	r.Datacenter = strings.ToLower(r.Datacenter)
	if strings.Contains(r.Datacenter, ".") || !dnsPattern.MatchString(r.Datacenter) {
		return rpc.Errorf(rpc.Invalid, "a datacenter's name must have 1 to 63 letters, digits, dashes and underscores, and not begin with a dash")
	}
	if r.Role != RoleDatacenter || r.MaxUses > 1 || len(r.DNSNames)+len(r.IPAddresses) > 0 {
		return rpc.Errorf(rpc.Invalid, "a join token for a datacenter has the role %q, a single use, and no DNS names or IP addresses", RoleDatacenter)
	}
	r.MaxUses = 1
	return nil
}

// checkNames refuses DNS names that certificates would lack.
func (a *Authority) checkNames(r *TokenRequest) error {
	root, err := pki.ParseCertificate(a.Active.Cert)
	if err != nil {
		return err
	}
	for _, name := range r.DNSNames {
		if !permits(root, name) {
			return rpc.Errorf(rpc.Invalid, "the CA's name constraint does not allow %s: add the domain with lictor cluster rotate-ca", name)
		}
		if r.Role == RoleClient && (inDomain(name, a.Settings.Domain) || slices.Contains(a.Settings.ServerNames, name)) {
			return rpc.Errorf(rpc.Invalid, "the name %s is reserved for servers", name)
		}
	}
	return nil
}

// evictJoinToken returns the ID of the oldest invalid token if the table is full.
func evictJoinToken(tx *state.Tx) ([]string, error) {
	all := joinTokens(tx)
	if len(all) < maxJoinTokens {
		return nil, nil
	}
	if i := slices.IndexFunc(all, func(t TokenRecord) bool { return !t.valid() }); i >= 0 {
		return []string{all[i].ID}, nil
	}
	return nil, rpc.Errorf(rpc.Conflict, "the cluster has %d valid join tokens: revoke one first", maxJoinTokens)
}

// joinTokens returns the redacted tokens, oldest first.
func joinTokens(tx *state.Tx) []TokenRecord {
	all := []TokenRecord{}
	for t := range JoinTokens.All(tx) {
		all = append(all, t.redacted())
	}
	slices.SortStableFunc(all, func(a, b TokenRecord) int { return cmp.Compare(a.CreateTime, b.CreateTime) })
	return all
}

// ListTokens serves ListTokensMethod. It requires operator:read.
func (s *Service) ListTokens(ctx context.Context, az acl.Authorizer, _ *struct{}) ([]TokenRecord, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return nil, err
	}
	if _, _, err := s.read(ctx); err != nil {
		return nil, err
	}
	return scan.Value(ctx, s.cfg.Log.DB(), az, func(tx *state.Tx) ([]TokenRecord, error) { return joinTokens(tx), nil })
}

// RevokeToken serves RevokeTokenMethod. It requires acl:write and operator:write. Hosts that used the token stay enrolled.
func (s *Service) RevokeToken(ctx context.Context, az acl.Authorizer, id *string) (bool, error) {
	if err := requireAdmin(az); err != nil {
		return false, err
	}
	err := s.update(ctx, func(tx *state.Tx, _ *Cluster) (*Change, error) {
		if JoinTokens.Get(tx, *id) == nil { // not quoted, because it may be the token itself
			return nil, rpc.Errorf(rpc.NotFound, "no join token has this ID: see lictor cluster token list")
		}
		return &Change{DeleteJoinTokens: []string{*id}}, nil
	})
	return err == nil, err
}
