package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
)

// A localAgent is what an enrolled agent publishes for the users of its host. It never includes a token.
type localAgent struct {
	address, caFile string
	source          string // the file with the address
}

// findLocalAgent returns the zero value on a host without an enrolled agent.
func (c *Console) findLocalAgent() localAgent {
	dir := cmp.Or(c.Getenv("LICTOR_PUBLIC_DIR"), c.PublicDir)
	if dir == "" {
		return localAgent{}
	}
	source := filepath.Join(dir, "endpoint")
	address, err := os.ReadFile(source)
	if err != nil {
		return localAgent{}
	}
	return localAgent{address: strings.TrimSpace(string(address)), caFile: filepath.Join(dir, "ca.pem"), source: source}
}
