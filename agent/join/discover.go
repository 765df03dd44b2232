package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/internal/foundation/sys/subprocess"
)

// Cloud auto-join ("provider=aws tag_key=role tag_value=consul") runs cmd/lictor-discover, because linking the cloud SDKs
// would double the size of the binary.

// Limits on the run time and output of the discover command.
const (
	discoverTimeout   = time.Minute
	maxDiscoverOutput = 64 << 10
)

// Discover replaces cloud auto-join entries with addresses. On error it also returns the partial result.
func Discover(ctx context.Context, addresses []string) ([]string, error) {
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

// runDiscover returns the addresses for one cloud auto-join entry. The first program that succeeds decides, even if it finds none.
func runDiscover(ctx context.Context, entry string) ([]string, error) {
	programs, errs := config.DiscoverPrograms()
	for _, program := range programs {
		found, code, err := runDiscoverProgram(ctx, program, entry)
		if err == nil {
			return found, nil
		}
		errs = errors.Join(errs, fmt.Errorf("%s: %w", program.Path, err))
		if code == 0 {
			break
		}
	}
	return nil, fmt.Errorf("cloud auto-join: %w", errs)
}

// runDiscoverProgram returns at least one address or an error, and the program's exit code.
func runDiscoverProgram(ctx context.Context, program config.DiscoverProgram, entry string) ([]string, int, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, discoverTimeout, fmt.Errorf("timed out after %s", discoverTimeout))
	defer cancel()
	stdout, stderr := subprocess.NewTail(maxDiscoverOutput), subprocess.NewTail(maxDiscoverOutput)
	command := subprocess.Command{Args: []string{program.Path, "addrs"}, Output: stdout, Stderr: stderr}
	if program.ReadsStdin {
		command.Stdin = strings.NewReader(entry)
	} else {
		command.Args = append(command.Args, entry)
	}
	code, err := subprocess.Run(ctx, command)
	found := strings.Fields(stdout.Text()) // IP addresses or host names, with or without a port
	output := strings.TrimSpace(config.RedactAutoJoinOutput(entry, cmp.Or(stderr.Text(), stdout.Text())))
	lastLine := output[strings.LastIndexByte(output, '\n')+1:]
	switch {
	case err != nil:
		return nil, code, err
	case code != 0 && ctx.Err() != nil:
		return nil, code, fmt.Errorf("%w: %s", context.Cause(ctx), lastLine)
	case stdout.Total() > maxDiscoverOutput:
		return nil, code, fmt.Errorf("printed more than %d bytes of addresses", maxDiscoverOutput)
	case code != 0 || len(found) == 0:
		return nil, code, fmt.Errorf("found no addresses (exit code %d): %s", code, lastLine)
	}
	return found, code, nil
}
