package autoconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/auth/jwt"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// ServerConfig configures a Server.
type ServerConfig struct {
	Authorization config.AutoAuthorization
	Datacenter    string
	LAN           *gossip.Pool          // provides the join addresses and the gossip key
	Current       func() *config.Config // source of the settings that client agents receive
	Log           *slog.Logger
}

// Server handles auto_config requests.
type Server struct {
	cfg     ServerConfig
	Signer  *ca.Signer        // must be set before the first request
	ACLs    *aclstore.Service // must be set before the first request
	checker *jwt.Checker      // nil if authorization is disabled
}

// staticKeys maps jwt.Config fields to keys under auto_config.authorization.static.
var staticKeys = map[string]string{
	"JWTValidationPubKeys": "jwt_validation_pub_keys", "JWTSupportedAlgs": "jwt_supported_algs", "JWKSURL": "jwks_url", "JWKSCACert": "jwks_ca_cert",
	"OIDCDiscoveryURL": "oidc_discovery_url", "OIDCDiscoveryCACert": "oidc_discovery_ca_cert",
	"ClaimMappings": "claim_mappings", "ListClaimMappings": "list_claim_mappings", "Assertions": "claim_assertions",
}

// NewServer builds the intro token validator from the configuration.
func NewServer(cfg ServerConfig) (*Server, error) {
	if !cfg.Authorization.Enabled {
		return &Server{cfg: cfg}, nil
	}
	s := &cfg.Authorization.Static
	jwtConfig := jwt.Config{JWTValidationPubKeys: s.Keys, JWKSURL: s.JWKSURL, JWKSCACert: s.JWKSCA, OIDCDiscoveryURL: s.DiscoveryURL, OIDCDiscoveryCACert: s.DiscoveryCA,
		BoundIssuer: s.Issuer, BoundAudiences: s.Audiences, JWTSupportedAlgs: s.Algorithms, ClaimMappings: s.Mappings, ListClaimMappings: s.ListMappings, Assertions: s.Assertions,
		ExpirationLeeway: jwt.Duration(s.Leeways.Expiration), NotBeforeLeeway: jwt.Duration(s.Leeways.NotBefore), ClockSkewLeeway: jwt.Duration(s.Leeways.ClockSkew)}
	if len(s.Algorithms) == 0 {
		jwtConfig.JWTSupportedAlgs = []string{"RS256"}
	}
	checker, err := jwt.New(jwtConfig, jwt.Keys{}.WithLog(cfg.Log))
	var configErr *jwt.ConfigError
	if errors.As(err, &configErr) {
		return nil, fmt.Errorf("auto_config.authorization.static.%s: %w", staticKeys[configErr.Field], err)
	}
	if err != nil {
		return nil, err
	}
	return &Server{cfg: cfg, checker: checker}, nil
}

// Callers are unauthenticated, so the reason for rejecting a token is only logged.
var (
	errDisabled     = rpc.Errorf(rpc.NotImplemented, "auto_config is disabled on this server: auto_config.authorization.enabled is not set")
	errInvalidToken = rpc.Errorf(rpc.PermissionDenied, "Permission denied: the intro token is not valid for this agent")
)

// Handle serves ca.AutoConfigMethod. The intro token authorizes the request; ACLs do not apply.
func (h *Server) Handle(ctx context.Context, _ acl.Authorizer, q *ca.AutoConfigRequest) (*ca.AutoConfigResponse, error) {
	if err := h.authenticate(ctx, q); err != nil {
		return nil, err
	}
	signed, err := h.Signer.SignFor(ctx, &ca.SignRequest{Node: q.Node, CSR: q.CSR})
	if err != nil {
		return nil, err
	}
	settings, err := h.settingsFor(q.Node)
	if err != nil {
		return nil, err
	}
	h.cfg.Log.Info("auto_config: issued configuration to agent", "node", q.Node)
	return &ca.AutoConfigResponse{Settings: settings, Signed: signed}, nil
}

// AgentToken serves ca.AgentTokenMethod on the leader. The intro token authorizes the request.
func (h *Server) AgentToken(ctx context.Context, _ acl.Authorizer, q *ca.AutoConfigRequest) (string, error) {
	if err := h.authenticate(ctx, q); err != nil {
		return "", err
	}
	t, err := h.ACLs.AgentToken(ctx, q.Node)
	if err != nil {
		return "", err
	}
	return t.SecretID, nil
}

// authenticate checks that the intro token is valid for the requested node.
func (h *Server) authenticate(ctx context.Context, q *ca.AutoConfigRequest) error {
	if h.checker == nil {
		return errDisabled
	}
	if q.Datacenter != h.cfg.Datacenter {
		return rpc.Errorf(rpc.Invalid, "this server is in datacenter %q, not %q", h.cfg.Datacenter, q.Datacenter)
	}
	if !config.ValidNodeName(q.Node) || q.Segment != "" || q.Partition != "" && q.Partition != "default" {
		return rpc.Errorf(rpc.Invalid, "node name may contain only letters, digits, dots, dashes and underscores; segments and partitions are not supported")
	}
	if _, err := h.checker.Check(ctx, q.JWT, map[string]string{"node": q.Node, "segment": q.Segment, "partition": q.Partition}); err != nil {
		h.cfg.Log.Warn("auto_config: rejected intro token", "node", q.Node, "error", err)
		return errInvalidToken
	}
	return nil
}

// settingsFor returns a client agent's configuration as JSON.
func (h *Server) settingsFor(node string) (string, error) {
	c := h.cfg.Current()
	rpcTLS := &c.TLS.InternalRPC
	var join []string
	for _, m := range h.cfg.LAN.Servers() {
		if m.Recognized && m.Status == gossip.StatusAlive {
			join = append(join, m.AddrPort().String())
		}
	}
	secure := map[string]any{"verify_outgoing": rpcTLS.VerifyOutgoing, "verify_server_hostname": rpcTLS.VerifyName}
	if rpcTLS.MinVersion != "" {
		secure["tls_min_version"] = rpcTLS.MinVersion
	}
	if rpcTLS.CipherSuites != "" {
		secure["tls_cipher_suites"] = rpcTLS.CipherSuites
	}
	settings := map[string]any{
		"datacenter": c.Node.Datacenter, "node_name": node, "retry_join": join,
		"encrypt_verify_incoming": c.Gossip.VerifyIncoming, "encrypt_verify_outgoing": c.Gossip.VerifyOutgoing,
		"tls": map[string]any{"internal_rpc": secure},
		"acl": aclSettings(&c.ACL),
	}
	if key := h.cfg.LAN.PrimaryKey(); key != "" {
		settings["encrypt"] = key
	}
	if c.Federate.Primary != "" {
		settings["primary_datacenter"] = c.Federate.Primary
	}
	text, err := json.Marshal(settings)
	if err != nil {
		return "", fmt.Errorf("encode client agent settings: %w", err)
	}
	return string(text), nil
}

// aclSettings omits the key that this server omits, so that the client agent follows servers that deny by default too.
func aclSettings(c *config.ACL) map[string]any {
	settings := map[string]any{"enabled": c.Enabled, "default_policy": c.DefaultPolicy, "down_policy": c.DownPolicy,
		"policy_ttl": c.PolicyTTL.String(), "role_ttl": c.RoleTTL.String(), "token_ttl": c.TokenTTL.String()}
	switch {
	case c.Inherits && c.Enabled:
		delete(settings, "default_policy")
	case c.Inherits:
		delete(settings, "enabled")
	}
	return settings
}
