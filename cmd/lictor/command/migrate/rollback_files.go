package migrate

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/consulversion"
)

// stageAgentFiles stages Lictor's keyrings, tokens and registrations, and returns the names that they replace.
// Where Lictor has no such file or directory, Consul's stays.
func (r *rollback) stageAgentFiles(dir *rollbackDir) (names []string, err error) {
	if r.lictorDir == "" {
		r.console.Warnf("Warning: found no Lictor data directory, so the keyrings, tokens and registrations in %s stay. "+
			"If they changed under Lictor, run the command again with -lictor-data-dir.\n", r.dataDir)
		return nil, nil
	}
	source, err := os.OpenRoot(r.lictorDir)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	candidates := []string{"serf/local.keyring", "serf/remote.keyring"}
	if r.adopted || storedNodeID(r.lictorDir) == r.nodeID {
		candidates = append(candidates, "acl-tokens.json", "services", "checks")
	} else {
		r.console.Warnf("Warning: %s does not have this server's node ID, so only its keyrings are used.\n", r.lictorDir)
	}
	for _, name := range candidates {
		if _, err := source.Stat(name); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		err := fs.WalkDir(source.FS(), name, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case path == "services/configs": // Consul's cache, which Lictor does not update
				return fs.SkipDir
			case entry.IsDir():
				return dir.mkdirAll(filepath.Join(stagedDir, path))
			case path != name && filepath.Ext(path) != "": // a temporary or quarantined registration
				return nil
			case !entry.Type().IsRegular():
				return fmt.Errorf("%s is not a regular file", path)
			}
			return r.stageAgentFile(dir, path, path != name)
		})
		if err != nil {
			return nil, fmt.Errorf("copy %s: %w", filepath.Join(r.lictorDir, name), err)
		}
		names = append(names, name)
	}
	return names, nil
}

// stageAgentFile stages one file in plaintext, in the form that the target version reads.
func (r *rollback) stageAgentFile(dir *rollbackDir, name string, isRegistration bool) error {
	content, err := r.keyring.ReadFile(filepath.Join(r.lictorDir, name))
	var missing *atrest.MissingKey
	switch {
	case errors.As(err, &missing):
		return fmt.Errorf("%w. Pass the configuration that sets encryption_at_rest.key_file", err)
	case err != nil:
	case name == "acl-tokens.json" && len(content) > 0:
		content, err = r.convertTokens(content)
	case isRegistration && !r.export.version.Has(consulversion.SHA256FileNames):
		name, err = md5RegistrationName(name, content)
	}
	if err != nil {
		return err
	}
	return dir.stage(name, bytes.NewReader(content))
}

// convertTokens renames the tokens that the target knows by another name, and warns of those that it ignores.
func (r *rollback) convertTokens(content []byte) ([]byte, error) {
	var tokens map[string]string
	if err := json.Unmarshal(content, &tokens); err != nil {
		return nil, err
	}
	version := r.export.version
	if secret, ok := tokens["agent_recovery"]; ok && !version.Has(consulversion.AgentRecoveryToken) {
		tokens["agent_master"] = secret
		delete(tokens, "agent_recovery")
	}
	warnIfIgnored := func(name string, feature consulversion.Feature) {
		if tokens[name] != "" && !version.Has(feature) {
			r.console.Warnf("Warning: Consul %s ignores %s and uses the default token instead. Check that token's permissions.\n", version, feature.Name)
		}
	}
	warnIfIgnored("dns", consulversion.DNSToken)
	warnIfIgnored("config_file_service_registration", consulversion.RegistrationToken)
	return json.Marshal(tokens)
}

// md5RegistrationName returns the name under which an older Consul deletes the file of a service, check or check state.
func md5RegistrationName(name string, content []byte) (string, error) {
	var file struct {
		Service struct{ ID, Service string }
		Check   struct{ CheckID string }
		CheckID string
	}
	if err := json.Unmarshal(content, &file); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	id := cmp.Or(file.Service.ID, file.Service.Service, file.Check.CheckID, file.CheckID)
	return filepath.Join(filepath.Dir(name), fmt.Sprintf("%x", md5.Sum([]byte(id)))), nil
}
