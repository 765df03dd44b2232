//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// bystanderDeadline limits requests that take milliseconds on an idle machine. An agent that lets slow clients hold them up needs 16 s or more.
const bystanderDeadline = 10 * time.Second

// bystand is an ordinary program with the same address and token as the slow clients. For at least two seconds, it writes and
// reads a large key, and resolves a node whose address changes.
func bystand(a *proccluster.Agent) error {
	for round := range 4 {
		value, address := newValue(maxValueSize), fmt.Sprint("127.2.0.", round+1)
		for _, step := range []struct {
			name string
			run  func(context.Context) error
		}{
			{"write", func(ctx context.Context) error {
				_, err := a.Do(ctx, "PUT", "/v1/kv/settings", value)
				return err
			}},
			{"read", func(ctx context.Context) error {
				r, err := a.Do(ctx, "GET", "/v1/kv/settings", "")
				return cmp.Or(err, hasValues(r.Body, value))
			}},
			{"registration", func(ctx context.Context) error {
				_, err := a.Do(ctx, "PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": "db", "Address": %q}`, address))
				return err
			}},
			{"DNS lookup", func(ctx context.Context) error { return awaitAddress(ctx, a, "db.node.consul.", address) }},
		} {
			if err := withinDeadline(step.run); err != nil {
				return fmt.Errorf("bystander's %s: %w", step.name, err)
			}
		}
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}

func withinDeadline(run func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), bystanderDeadline)
	defer cancel()
	err := run(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no response within %s: %w", bystanderDeadline, err)
	}
	return err
}

// awaitAddress polls, because DNS allows stale reads.
func awaitAddress(ctx context.Context, a *proccluster.Agent, name, want string) error {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, a.Addr("dns"))
	}}
	var got []string
	return proccluster.Poll(bystanderDeadline, func() error {
		addresses, err := resolver.LookupHost(ctx, name)
		if err != nil {
			return fmt.Errorf("last answer was %v, want %s: %w", got, want, err)
		}
		if got = addresses; !slices.Equal(got, []string{want}) {
			return fmt.Errorf("answer is %v, want %s", got, want)
		}
		return nil
	})
}
