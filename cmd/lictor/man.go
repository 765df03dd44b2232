package main

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"strings"

	"lictor/cmd/lictor/cli"
)

// newManPages implements "lictor man-pages".
func newManPages(*flag.FlagSet, *cli.Console) cli.RunFunc {
	return func(_ context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("Expected one DIRECTORY argument, got %d", len(args))
		}
		if err := os.MkdirAll(args[0], 0o755); err != nil {
			return cli.Failf("Error creating output directory: %w", err)
		}
		_, date := revision()
		day, _, _ := strings.Cut(date, "T")
		for name, page := range cli.ManPages(commands(), lictorVersion, day) {
			if err := os.WriteFile(filepath.Join(args[0], name), []byte(page), 0o644); err != nil {
				return cli.Failf("Error writing man page: %w", err)
			}
		}
		return nil
	}
}
