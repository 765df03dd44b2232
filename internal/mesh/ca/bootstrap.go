package ca

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/internal/foundation/pki"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/state"
)

// A Bootstrap is the parsed connect.ca_config. It applies only to a datacenter that has no CA yet.
type Bootstrap struct {
	clusterID string
	config    *providerConfig
	err       error // why the configuration is invalid; no root is then created
}

// bootstrapKeys are the built-in provider's keys. Others are dropped: they may hold another provider's credentials.
var bootstrapKeys = []string{"LeafCertTTL", "IntermediateCertTTL", "RootCertTTL", "CSRMaxPerSecond", "CSRMaxConcurrent",
	"PrivateKeyType", "PrivateKeyBits", "PrivateKey", "RootCert"}

// ParseConfigured parses connect.ca_provider and connect.ca_config. With an error it returns a Bootstrap that creates no root,
// unless the configuration asks for a generated root anyway: that root then has the default settings.
func ParseConfigured(provider string, config map[string]any) (*Bootstrap, error) {
	b, err := ParseBootstrap(config)
	if provider != "" && provider != BuiltinProvider {
		err = b.useProvider(provider, config)
	} else if !namesRoot(config) {
		return b, err
	}
	b.err = err
	return b, err
}

// CreatesRoot reports whether a new datacenter gets a root with this configuration.
func (b *Bootstrap) CreatesRoot() bool { return b.err == nil }

// namesRoot reports whether config supplies a key or a certificate, for which a generated root is no substitute.
func namesRoot(config map[string]any) bool {
	for name, value := range config {
		if key := bootstrapKey(name); (key == "PrivateKey" || key == "RootCert") && value != nil && value != "" {
			return true
		}
	}
	return false
}

// shortenIntermediate makes equal root and intermediate TTLs valid, as they are in Consul. Every release requires the stored
// intermediate TTL to be the shorter one.
func shortenIntermediate(fields map[string]any) {
	ttl := func(key string, fallback time.Duration) time.Duration {
		if fields[key] == nil {
			return fallback
		}
		text, _ := json.Marshal(fields[key])
		d, _ := parseTTL(text) // parseConfig reports an invalid value
		return d
	}
	if root := ttl("RootCertTTL", rootTTL); root > time.Hour && root == ttl("IntermediateCertTTL", intermediateTTL) {
		fields["IntermediateCertTTL"] = formatHours(root - time.Hour)
	}
}

func (b *Bootstrap) useProvider(provider string, config map[string]any) error {
	fields := maps.Clone(config)
	maps.DeleteFunc(fields, func(name string, _ any) bool { return !vault.IsKey(name) && bootstrapKey(name) == "" })
	for name, value := range config {
		if key := bootstrapKey(name); key != "" {
			delete(fields, name)
			fields[key] = value
		}
	}
	shortenIntermediate(fields)
	text, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	f, err := parseProviderConfig(provider, string(text))
	if err != nil {
		return err
	}
	b.config = f
	return f.vault.Validate(false)
}

// bootstrapKey returns the API's spelling of one of bootstrapKeys, or "".
func bootstrapKey(name string) string {
	for _, key := range bootstrapKeys {
		if strings.EqualFold(strings.ReplaceAll(name, "_", ""), key) {
			return key
		}
	}
	return ""
}

// ParseBootstrap parses connect.ca_config for the built-in provider. With an error it returns the defaults, retaining only cluster_id.
func ParseBootstrap(config map[string]any) (*Bootstrap, error) {
	id, _ := config["cluster_id"].(string)
	if len(id) != 36 {
		id = ""
	}
	defaults := &Bootstrap{clusterID: cmp.Or(id, uuid.NewString()), config: defaultConfig()}
	fields := map[string]any{"LeafCertTTL": formatHours(leafTTL), "IntermediateCertTTL": formatHours(intermediateTTL), "RootCertTTL": formatHours(rootTTL)}
	configured := false
	for name, value := range config {
		if key := bootstrapKey(name); key != "" {
			fields[key], configured = value, true
		}
	}
	if !configured {
		return defaults, nil
	}
	shortenIntermediate(fields)
	text, err := json.Marshal(fields)
	if err != nil {
		return defaults, err
	}
	f, err := parseConfig(string(text))
	if err != nil {
		return defaults, err
	}
	b := &Bootstrap{clusterID: cmp.Or(id, clusterIDOf(f.cert), defaults.clusterID), config: f}
	if f.key != "" || f.cert != "" {
		if _, err := f.root(b.clusterID, time.Now()); err != nil {
			return defaults, err
		}
	}
	return b, nil
}

// clusterIDOf returns the cluster ID in a root certificate's URI SAN, or "".
func clusterIDOf(rootCert string) string {
	if cert, err := pki.ParseCertificate(rootCert); err == nil && len(cert.URIs) == 1 {
		if id := strings.TrimSuffix(cert.URIs[0].Host, ".consul"); uuid.Validate(id) == nil {
			return id
		}
	}
	return ""
}

// Ensure creates the built-in provider's first root and stores the settings, unless there is a root. It runs on the leader.
// It does nothing for an invalid configuration or for Vault, which the Renewer starts.
func (b *Bootstrap) Ensure(ctx context.Context, log state.Log, now time.Time) error {
	if b.err != nil || b.config.vault != nil {
		return nil
	}
	for range RootTable.All(log.DB().Read()) {
		return nil
	}
	_, err := b.create(ctx, log, now)
	return err
}

// create reports whether it stored the first root.
func (b *Bootstrap) create(ctx context.Context, log state.Log, now time.Time) (bool, error) {
	first, err := b.config.root(b.clusterID, now)
	if err != nil {
		return false, err
	}
	stored, err := log.Apply(ctx, first)
	if err != nil || stored == false {
		return false, err
	}
	if b.config.Written != "" {
		_, err = log.Apply(ctx, &Reconfigure{Settings: b.config.Settings})
	}
	return true, err
}
