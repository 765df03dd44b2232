package autoconfig

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// Path returns the file that caches the auto_config response. Consul uses auto-config.json with another format and needs it
// after a rollback, so Lictor uses a second file in a data directory that has Consul's.
func Path(dataDir string) string {
	usual, second := filepath.Join(dataDir, "auto-config.json"), filepath.Join(dataDir, "lictor-auto-config.json")
	if _, err := os.Stat(second); err == nil {
		return second
	}
	var cached response
	if text, err := os.ReadFile(usual); err == nil && json.Unmarshal(text, &cached) == nil && cached.Settings == nil {
		return second
	}
	return usual
}

// CertPath returns the file that caches the auto_encrypt certificate. It differs from Path, so that an agent that changes to
// auto_config does not take it for a response without settings.
func CertPath(dataDir string) string { return filepath.Join(dataDir, "auto-encrypt.json") }
