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

// What is to be joined may be a question to a cloud, as in "provider=aws tag_key=role tag_value=consul". Clients of all clouds are as large as all the
// rest of this program, so another one asks: the command of the library that Consul has for it.

// discoverTime bounds one question, and discoverMost the bytes of its answer.
const (
	discoverTime = time.Minute
	discoverMost = 64 << 10
)

// discover puts the addresses that clouds give in the place of the questions to them. With an error it returns what could be found out.
func discover(ctx context.Context, addresses []string) ([]string, error) {
	var found []string
	var failed error
	for _, address := range addresses {
		if !config.AsksCloud(address) {
			found = append(found, address)
			continue
		}
		more, err := askCloud(ctx, address)
		found, failed = append(found, more...), errors.Join(failed, err)
	}
	return found, failed
}

// askCloud returns the addresses that a cloud gives.
func askCloud(ctx context.Context, question string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, discoverTime)
	defer cancel()
	stdout, stderr := subprocess.NewTail(discoverMost), subprocess.NewTail(discoverMost)
	code, err := subprocess.Run(ctx, subprocess.Command{Args: []string{config.Discoverer, "addrs", question}, Output: stdout, Stderr: stderr})
	if err != nil {
		return nil, fmt.Errorf("cloud auto-join: %w", err)
	}
	if stdout.Total() > discoverMost {
		return nil, fmt.Errorf("%s printed more than %d bytes of addresses", config.Discoverer, discoverMost)
	}
	found := strings.Fields(stdout.Text()) // IP addresses or host names, with or without a port
	if code != 0 || len(found) == 0 {
		text := strings.TrimSpace(cmp.Or(stderr.Text(), stdout.Text()))
		lastLine := text[strings.LastIndexByte(text, '\n')+1:]
		return nil, fmt.Errorf("%s found no addresses (exit code %d): %s", config.Discoverer, code, lastLine)
	}
	return found, nil
}
