package ca

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/ca/vault"
)

// VaultOptions say how a server reaches Vault. The zero value is valid.
type VaultOptions struct {
	Logger    *slog.Logger
	Dial      func(ctx context.Context, network, address string) (net.Conn, error) // nil for TCP
	TokenDirs string                                                               // as configured by token_dirs
	DataDir   string                                                               // for grantsFile; may be empty
	OnFailure func()                                                               // called for each failed operation
}

const (
	maxVaultClients = 4                // the stored configuration's, and those of recent changes
	vaultClientIdle = 2 * time.Minute  // after which an unused client is closed
	loginInterval   = 15 * time.Second // between checks that a server is logged in
)

// A vaultClient is the client for one configuration.
type vaultClient struct {
	*vault.Client
	identity string                      // its configuration, including the credentials
	used     time.Time                   // guarded by vaultClients.mu
	issuer   atomic.Pointer[vaultIssuer] // the last one that signed a leaf
	trials   trialResults
}

// A vaultIssuer is Vault's ID of an intermediate certificate.
type vaultIssuer struct{ cert, id string }

// signLeaf signs with the issuer that has the stored certificate, whichever is the mount's default.
func (c *vaultClient) signLeaf(ctx context.Context, intermediate, csr string, ttl time.Duration) (string, error) {
	issuer := c.issuer.Load()
	if issuer == nil || issuer.cert != intermediate {
		id, err := c.FindIssuer(ctx, intermediate)
		if err != nil {
			return "", err
		}
		issuer = &vaultIssuer{intermediate, id}
		c.issuer.Store(issuer)
	}
	cert, err := c.SignLeaf(ctx, issuer.id, csr, ttl)
	if errors.Is(err, vault.ErrGone) {
		c.issuer.Store(nil)
	}
	return cert, err
}

// vaultClients caches a server's clients, so that retries and a configuration that becomes the stored one need no new login.
type vaultClients struct {
	mu      sync.Mutex     // guards the fields below; never held during a request to Vault
	open    []*vaultClient // the most recently used last
	stopped bool
	files   *abandon.Runner
}

// fileRunner returns the limit on hung reads that all clients share.
func (cs *vaultClients) fileRunner() *abandon.Runner {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.files == nil {
		cs.files = vault.NewFileRunner()
	}
	return cs.files
}

func identityOf(config *vault.Config) string {
	public, _ := json.Marshal(config.Public()) // the values were decoded from JSON
	return string(public) + config.Credentials()
}

// use returns the open client for a configuration, or nil. The caller holds mu.
func (cs *vaultClients) use(identity string) *vaultClient {
	i := slices.IndexFunc(cs.open, func(c *vaultClient) bool { return c.identity == identity })
	if i < 0 {
		return nil
	}
	c := cs.open[i]
	c.used, cs.open = time.Now(), append(slices.Delete(cs.open, i, i+1), c)
	return c
}

func (cs *vaultClients) find(config *vault.Config) *vaultClient {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.use(identityOf(config))
}

// add stores a new client, unless another request has done so meanwhile, and returns the one to use.
func (cs *vaultClients) add(config *vault.Config, client *vault.Client) (*vaultClient, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	added := &vaultClient{Client: client, identity: identityOf(config), used: time.Now()}
	if cs.stopped {
		client.Close()
		return nil, errors.New("Vault was not called: this server is shutting down")
	}
	if existing := cs.use(added.identity); existing != nil {
		client.Close()
		return existing, nil
	}
	cs.open = append(cs.open, added)
	cs.evict()
	return added, nil
}

// evict closes the clients that are idle or too many. The caller holds mu.
func (cs *vaultClients) evict() {
	for len(cs.open) > 0 && (cs.stopped || len(cs.open) > maxVaultClients || time.Since(cs.open[0].used) > vaultClientIdle) {
		cs.open[0].Close()
		cs.open = slices.Delete(cs.open, 0, 1)
	}
}

func (cs *vaultClients) sweep(stop bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.stopped = stop
	cs.evict()
}

func (s *Service) vaultClient(ctx context.Context, config *vault.Config) (*vaultClient, error) {
	if c := s.clients.find(config); c != nil {
		return c, nil
	}
	logger := cmp.Or(s.Vault.Logger, slog.New(slog.DiscardHandler))
	own := s.Bootstrap.vaultConfig()
	client, err := vault.New(ctx, *config, vault.Options{Logger: logger, Dial: s.Vault.Dial, ReadFile: s.fileReader(config), Files: s.clients.fileRunner(),
		MustVerify: own != nil && own.RequiresVerification(),
		Trusted:    func() bool { return len(s.grantsFor(config)) > 0 }, LoginHint: func() string { return s.loginHint(config) }})
	if err != nil {
		return nil, fmt.Errorf("configure the Vault client: %w", err)
	}
	return s.clients.add(config, client)
}

// loginHint explains that an edit of ca_config has not replaced the stored credentials, if config is stored and has other ones.
func (s *Service) loginHint(config *vault.Config) string {
	own, stored := s.Bootstrap.vaultConfig(), s.vaultConfig()
	if own == nil || stored == nil || own.Address != config.Address || identityOf(stored.vault) != identityOf(config) {
		return ""
	}
	if own.Token == config.Token && reflect.DeepEqual(own.AuthMethod, config.AuthMethod) {
		return ""
	}
	return "this server's connect.ca_config has other credentials than the stored CA configuration: to use them, run lictor connect ca set-config"
}

// retryLogin keeps an earlier failure to log in from deciding a change of the configuration.
func (s *Service) retryLogin(current, next *providerConfig) {
	if next.vault == nil {
		return
	}
	config := *next.vault
	if current.vault != nil {
		config = config.KeepCredentials(*current.vault)
	}
	if c := s.clients.find(&config); c != nil {
		c.RetryLogin()
	}
}

// Run checks the health of the CA, keeps this server logged in while Vault is the provider, and closes its clients when ctx ends.
// Every server runs it.
func (s *Service) Run(ctx context.Context) {
	defer s.clients.sweep(true)
	s.pastGrants()
	for retry.Sleep(ctx, loginInterval) == nil {
		if config := s.vaultConfig(); config != nil {
			// The failure is counted here. The client and the Renewer log it.
			_ = (&vaultCA{s, config}).call(ctx, func(c *vaultClient) error { return c.Login(ctx) })
		}
		s.checkHealth(ctx)
		s.clients.sweep(false)
	}
}

// vaultConfig returns the stored configuration, or nil unless Vault is the provider.
func (s *Service) vaultConfig() *providerConfig {
	if !s.Enabled || settings(s.Log.DB().ReadUnwatched()).Provider != VaultProvider {
		return nil
	}
	current, err := s.state()
	if err != nil || current.config.vault == nil {
		return nil
	}
	return current.config
}

// VaultTokenExpiry returns when this server's Vault token expires. It reports false without a token that expires.
func (s *Service) VaultTokenExpiry() (time.Time, bool) {
	if config := s.vaultConfig(); config != nil {
		if c := s.clients.find(config.vault); c != nil {
			return c.TokenExpiry()
		}
	}
	return time.Time{}, false
}

// VaultTokenTTL returns the longest TTL that this server's Vault token has had, or 0.
func (s *Service) VaultTokenTTL() time.Duration {
	if config := s.vaultConfig(); config != nil {
		if c := s.clients.find(config.vault); c != nil {
			return c.TokenTTL()
		}
	}
	return 0
}
