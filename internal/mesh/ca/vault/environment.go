package vault

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/vault/api"
	"golang.org/x/net/http/httpproxy"
)

// An environment holds the variables that say how to connect to Vault. Those that choose the server, the namespace or the token
// are not used: they are often set for the vault command, and would break the CA.
type environment struct {
	caFile, caPEM, caPath         string
	certFile, keyFile, serverName string
	skipVerify                    bool
	proxy                         httpproxy.Config
}

// environmentMu guards the VAULT_ variables, which newAPIClient may hide.
var environmentMu sync.Mutex

func readEnvironment() environment {
	env := environment{
		caFile: os.Getenv(api.EnvVaultCACert), caPEM: os.Getenv(api.EnvVaultCACertBytes), caPath: os.Getenv(api.EnvVaultCAPath),
		certFile: os.Getenv(api.EnvVaultClientCert), keyFile: os.Getenv(api.EnvVaultClientKey), serverName: os.Getenv(api.EnvVaultTLSServerName),
		proxy: *httpproxy.FromEnvironment(),
	}
	env.skipVerify, _ = strconv.ParseBool(os.Getenv(api.EnvVaultSkipVerify)) // an invalid value is false
	if proxy := cmp.Or(os.Getenv(api.EnvVaultProxyAddr), os.Getenv(api.EnvHTTPProxy)); proxy != "" {
		env.proxy = httpproxy.Config{HTTPProxy: proxy, HTTPSProxy: proxy}
	}
	return env
}

// newAPIClient returns a client of Vault's that never retries, and the environment.
func newAPIClient(transport http.RoundTripper, logger *slog.Logger) (*api.Client, environment, error) {
	environmentMu.Lock()
	defer environmentMu.Unlock()
	env := readEnvironment()
	if os.Getenv(api.EnvVaultNamespace) != "" {
		logger.Warn("the Vault CA provider ignores an environment variable; use the CA configuration", "variable", api.EnvVaultNamespace, "key", "namespace")
	}
	config := &api.Config{
		Address: "http://localhost", // each request has its own URL
		// Vault's client follows redirects itself.
		HttpClient: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		CheckRetry: func(context.Context, *http.Response, error) (bool, error) { return false, nil },
	}
	client, err := api.NewClient(config)
	if err != nil {
		// NewClient fails on any invalid variable, even one that config overrides, and has no option to skip them.
		logger.Warn("a VAULT_ environment variable is invalid or names an unusable file") // the error could quote a secret
		defer hideVaultVariables()()
		if client, err = api.NewClient(config); err != nil {
			return nil, env, err
		}
	}
	client.ClearToken()
	return client, env, nil
}

func hideVaultVariables() (restore func()) {
	saved := map[string]string{}
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "VAULT_") {
			saved[name] = value
			os.Unsetenv(name)
		}
	}
	return func() {
		for name, value := range saved {
			os.Setenv(name, value)
		}
	}
}
