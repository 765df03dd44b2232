package envoy

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// followCA makes Envoy read the CA file again when that is replaced. Otherwise Envoy could not reconnect after a rotation of the agents'
// CA, and would keep serving with its last intentions. Envoy watches only the files that a secret names.
func (x *xdsServer) followCA(warnf func(format string, args ...any)) error {
	path := x.readableCAFile()
	if path == "" {
		return nil
	}
	if err := checkWatchable(filepath.Dir(path)); err != nil {
		warnf("Warning: Envoy cannot watch %s, so restart it when that file changes: %v\n", path, err)
		return nil
	}
	secret, err := json.Marshal(object{"resources": []object{{
		"@type":              typePrefix + "envoy.extensions.transport_sockets.tls.v3.Secret",
		"name":               agentCluster,
		"validation_context": object{"trusted_ca": object{"filename": path}},
	}}})
	if err != nil {
		return err
	}
	if x.caSecret, err = inheritedFile(secret); err != nil {
		return fmt.Errorf("pass the CA file to Envoy: %w", err)
	}
	return nil
}

// readableCAFile returns the absolute path of the CA file, or "" if Envoy could not read it.
func (x *xdsServer) readableCAFile() string {
	if x.caFile == "" || runtime.GOOS != "linux" {
		return ""
	}
	path, err := filepath.Abs(x.caFile)
	if err != nil || !isOrdinaryFile(path) {
		return ""
	}
	if text, err := os.ReadFile(path); err != nil || string(certificatesIn(text)) != x.caPEM { // such as with a byte order mark
		return ""
	}
	return path
}

// isOrdinaryFile excludes pipes, and the directories from which Envoy refuses to read.
func isOrdinaryFile(path string) bool {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	for _, refused := range []string{"/dev", "/proc", "/sys"} {
		if strings.HasPrefix(path, refused) || strings.HasPrefix(target, refused) {
			return false
		}
	}
	info, err := os.Stat(target)
	return err == nil && info.Mode().IsRegular()
}
