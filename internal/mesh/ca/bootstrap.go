package ca

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/internal/state"
)

// A Bootstrap is the parsed connect.ca_config. It applies only to a datacenter that has no CA yet.
type Bootstrap struct {
	clusterID string
	config    *providerConfig
}

// bootstrapKeys are the built-in provider's keys. Others are dropped: they may hold another provider's credentials.
var bootstrapKeys = []string{"LeafCertTTL", "IntermediateCertTTL", "RootCertTTL", "CSRMaxPerSecond", "CSRMaxConcurrent",
	"PrivateKeyType", "PrivateKeyBits", "PrivateKey", "RootCert"}

// ParseBootstrap parses connect.ca_config. With an error it returns the defaults, retaining only cluster_id.
func ParseBootstrap(config map[string]any) (*Bootstrap, error) {
	id, _ := config["cluster_id"].(string)
	if len(id) != 36 {
		id = ""
	}
	defaults := &Bootstrap{cmp.Or(id, uuid.NewString()), defaultConfig()}
	fields := map[string]any{"LeafCertTTL": formatHours(leafTTL), "IntermediateCertTTL": formatHours(intermediateTTL), "RootCertTTL": formatHours(rootTTL)}
	configured := false
	for name, value := range config {
		for _, key := range bootstrapKeys {
			if strings.EqualFold(strings.ReplaceAll(name, "_", ""), key) {
				fields[key], configured = value, true
			}
		}
	}
	if !configured {
		return defaults, nil
	}
	text, err := json.Marshal(fields)
	if err != nil {
		return defaults, err
	}
	f, err := parseConfig(string(text))
	if err != nil {
		return defaults, err
	}
	b := &Bootstrap{cmp.Or(id, clusterIDOf(f.cert), defaults.clusterID), f}
	if f.key != "" || f.cert != "" {
		if _, err := f.root(b.clusterID, time.Now()); err != nil {
			return defaults, err
		}
	}
	return b, nil
}

// clusterIDOf returns the cluster ID in a root certificate's URI SAN, or "".
func clusterIDOf(rootCert string) string {
	if cert, err := parseCert(rootCert); err == nil && len(cert.URIs) == 1 {
		if id := strings.TrimSuffix(cert.URIs[0].Host, ".consul"); uuid.Validate(id) == nil {
			return id
		}
	}
	return ""
}

// Ensure creates the first root and stores the settings, unless there is a root. It runs on the leader.
func (b *Bootstrap) Ensure(ctx context.Context, log state.Log, now time.Time) error {
	for range RootTable.All(log.DB().Read()) {
		return nil
	}
	first, err := b.config.root(b.clusterID, now)
	if err != nil {
		return err
	}
	stored, err := log.Apply(ctx, first)
	if err != nil || stored == false || b.config.Written == "" {
		return err
	}
	_, err = log.Apply(ctx, &Reconfigure{Settings: b.config.Settings})
	return err
}
