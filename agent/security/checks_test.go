package security

import (
	"slices"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/catalog"
)

// The remedy for plaintext HTTP must leave DNS and HTTPS where resolvers and Prometheus expect them.
func TestRemedyForPlaintextHTTPMovesOnlyHTTP(t *testing.T) {
	load := func(hcl string) *config.Config {
		t.Helper()
		loaded, err := config.Load(config.Options{Dev: true, Fragments: []string{`client_addr = "0.0.0.0"`, hcl}})
		if err != nil {
			t.Fatal(err)
		}
		return loaded.Config
	}
	all := checks()
	plaintext := all[slices.IndexFunc(all, func(c check) bool { return c.key == "addresses.http" })]
	if plaintext.detect(nil, load("")) == "" {
		t.Fatal("no finding without the remedy")
	}
	_, remedy, _ := strings.Cut(plaintext.fix, ", or ")
	fixed := load(remedy)
	if text := plaintext.detect(nil, fixed); text != "" {
		t.Errorf("finding with %s: %s", remedy, text)
	}
	if dns := fixed.Network.Endpoints.DNS; reachableAddress(dns) == "" {
		t.Errorf("with %s, DNS listens only on %v", remedy, dns)
	}
}

func TestConfigurationWithSecrets(t *testing.T) {
	for name, set := range map[string]func(c *config.Config){
		"encrypt":                 func(c *config.Config) { c.Gossip.EncryptKey = "x" },
		"acl.tokens.agent":        func(c *config.Config) { c.ACL.Tokens.Agent = "x" },
		"auto_config.intro_token": func(c *config.Config) { c.Auto.Config.IntroToken = "x" },
		"snapshot_agent.aws_storage.secret_access_key": func(c *config.Config) { c.Backup.S3.SecretKey = "x" },
		"service.token": func(c *config.Config) { c.Checks.Services = []*catalog.ServiceDefinition{{Token: "x"}} },
		"service.check.token": func(c *config.Config) {
			c.Checks.Services = []*catalog.ServiceDefinition{{Checks: []*catalog.CheckDefinition{{Token: "x"}}}}
		},
		"check.token":   func(c *config.Config) { c.Checks.Checks = []*catalog.CheckDefinition{{Token: "x"}} },
		"watches.token": func(c *config.Config) { c.Watches.List = []map[string]any{{"type": "nodes", "token": "x"}} },
	} {
		c := config.Config{}
		if holdsSecrets(&c) {
			t.Fatal("an empty configuration counts as holding secrets")
		}
		if set(&c); !holdsSecrets(&c) {
			t.Errorf("%s was not detected as a secret", name)
		}
	}
}
