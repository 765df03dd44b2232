package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/atrest"
)

// newValidate implements "lictor validate".
func newValidate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	format := fs.String("config-format", "", "The `format` of all files: hcl or json. Default: detected from the file extension.")
	quiet := fs.Bool("quiet", false, "Print errors only.")
	return func(_ context.Context, args []string) error {
		if len(args) == 0 {
			return cli.Failf("Must specify at least one config file or directory")
		}
		loaded, err := validateConfig(config.Options{Paths: args, Format: *format})
		if err != nil {
			if explained := explainConfig(err).Error(); explained != err.Error() {
				c.Printf("%s\n\n", explained)
			}
			return cli.Failf("Config validation failed: %w", err)
		}
		if *quiet {
			return nil
		}
		c.WarnAll(loaded.Warnings)
		if reason := loaded.Detection.Wait; reason != "" {
			c.Warnf("an agent would wait at startup: %s\n", reason)
		}
		for _, n := range loaded.NoEffect {
			c.Warnf("%s has no effect in this version: it belongs to %s\n", n.Key, n.Feature)
		}
		c.Printf("Configuration is valid!\n")
		return nil
	}
}

// validateConfig loads a configuration, and fails unless an agent could start with it.
func validateConfig(options config.Options) (*config.Loaded, error) {
	loaded, err := config.Load(options)
	if err != nil {
		return nil, err
	}
	return loaded, cmp.Or(loaded.Detection.Err, checkKeyFiles(loaded.Config))
}

// checkKeyFiles reads the TLS files and encryption keys that an agent needs to start.
func checkKeyFiles(c *config.Config) error {
	if file := c.AtRest.KeyFile; file != "" {
		if _, err := atrest.Load(file, !c.AtRest.Enabled); err != nil {
			return fmt.Errorf("encryption_at_rest.key_file: %w", err)
		}
	}
	return agent.CheckCertificates(c)
}
