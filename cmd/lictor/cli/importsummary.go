package cli

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
)

// maxSummaryBytes limits the response to a restore.
const maxSummaryBytes = 1 << 20

// PrintImport prints the import summary of a Consul snapshot. Restoring a Lictor snapshot returns no summary.
func PrintImport(c *Console, response io.Reader) error {
	var done struct {
		TakenOver, NotSupported map[string]int
		Warnings                []string
	}
	err := json.NewDecoder(io.LimitReader(response, maxSummaryBytes)).Decode(&done)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return Failf("Error reading the restore summary: %w", err)
	}
	c.Printf("Records imported from the Consul snapshot:\n")
	for _, kind := range slices.Sorted(maps.Keys(done.TakenOver)) {
		c.Printf("  %s: %d\n", kind, done.TakenOver[kind])
	}
	if len(done.NotSupported) > 0 {
		c.Printf("Records skipped because this version does not support them:\n")
	}
	for _, kind := range slices.Sorted(maps.Keys(done.NotSupported)) {
		c.Printf("  %s: %d\n", kind, done.NotSupported[kind])
	}
	for _, warning := range done.Warnings {
		c.Printf("Warning: %s\n", warning)
	}
	return nil
}
