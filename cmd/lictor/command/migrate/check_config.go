package migrate

import (
	"errors"
	"fmt"
	"slices"

	"lictor/agent/config"
)

// blockingKeys have no effect in Lictor, but a cluster that sets them depends on them. The values are the remedies.
var blockingKeys = map[string]string{"segment": segmentRemedy, "segments": segmentRemedy}

const segmentRemedy = "Stop using this feature in Consul, then remove the key."

// checkConfig loads one agent's configuration as a Lictor agent would. It returns nil if there is no valid one.
func (r *checkReport) checkConfig(paths []string) *config.Loaded {
	if len(paths) == 0 {
		r.warn("No configuration files were checked.", "Run again with -config-dir or -config-file, on a server and on a client.")
		return nil
	}
	loaded, err := config.Load(config.Options{Paths: paths})
	if err == nil {
		err = loaded.Detection.Err
	}
	if err != nil {
		problems := config.Problems{{Text: err.Error()}}
		errors.As(err, &problems)
		for _, p := range problems {
			r.block("Lictor rejects the configuration: "+p.String(),
				"Correct or remove the setting. If the agent gets it from a flag, pass it here in an additional file.")
		}
		return nil
	}
	for _, n := range loaded.NoEffect {
		problem := fmt.Sprintf("Configuration key %s (%s) has no effect in Lictor.", n.Key, n.Feature)
		if remedy, blocks := blockingKeys[n.Key]; blocks {
			r.block(problem, remedy)
		} else {
			r.warn(problem, "Check that nothing depends on it. The key can stay.")
		}
	}
	for _, warning := range loaded.Warnings {
		if !slices.Contains(loaded.Harmless, warning) {
			r.warn("Configuration: "+warning, "Review the setting. Lictor starts with it.")
		}
	}
	return loaded
}
