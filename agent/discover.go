package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/internal/sys/subprocess"
)

// Cloud auto-join ("provider=aws tag_key=role tag_value=consul") runs go-discover's command, because linking the cloud SDKs
// would double the size of the binary.

// Limits on the run time and output of the discover command.
const (
	discoverTimeout   = time.Minute
	maxDiscoverOutput = 64 << 10
)

// discover replaces cloud auto-join entries with addresses. On error it also returns the partial result.
func discover(ctx context.Context, addresses []string) ([]string, error) {
	var found []string
	var errs error
	for _, address := range addresses {
		if !config.IsCloudAutoJoin(address) {
			found = append(found, address)
			continue
		}
		more, err := runDiscover(ctx, address)
		found, errs = append(found, more...), errors.Join(errs, err)
	}
	return found, errs
}

// runDiscover returns the addresses for one cloud auto-join entry.
func runDiscover(ctx context.Context, entry string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	stdout, stderr := subprocess.NewTail(maxDiscoverOutput), subprocess.NewTail(maxDiscoverOutput)
	code, err := subprocess.Run(ctx, subprocess.Command{Args: []string{config.DiscoverProgram, "addrs", entry}, Output: stdout, Stderr: stderr})
	if err != nil {
		return nil, fmt.Errorf("cloud auto-join: %w", err)
	}
	if stdout.Total() > maxDiscoverOutput {
		return nil, fmt.Errorf("%s printed more than %d bytes of addresses", config.DiscoverProgram, maxDiscoverOutput)
	}
	found := strings.Fields(stdout.Text()) // IP addresses or host names, with or without a port
	if code != 0 || len(found) == 0 {
		text := strings.TrimSpace(cmp.Or(stderr.Text(), stdout.Text()))
		lastLine := text[strings.LastIndexByte(text, '\n')+1:]
		return nil, fmt.Errorf("%s found no addresses (exit code %d): %s", config.DiscoverProgram, code, lastLine)
	}
	return found, nil
}
