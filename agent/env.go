package agent

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/config"
	"lictor/agent/enroll"
	"lictor/agent/token"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
)

// lifecycle ties a component's goroutines and resources to the agent's shutdown.
type lifecycle struct {
	Log      *slog.Logger
	Problems *problem.Tracker
	ctx      context.Context // canceled when the agent stops
	tasks    sync.WaitGroup  // goroutines that shutdown waits for
	cleanups []func() error
	failed   chan error // receives the first fatal error
}

// onStop registers a function to run at shutdown.
func (l *lifecycle) onStop(cleanup func() error) { l.cleanups = append(l.cleanups, cleanup) }

// runCleanups calls each function registered with onStop once, in reverse order.
func (l *lifecycle) runCleanups() error {
	cleanups := l.cleanups
	l.cleanups = nil
	var errs []error
	for _, cleanup := range slices.Backward(cleanups) {
		errs = append(errs, cleanup())
	}
	return errors.Join(errs...)
}

// closeTimeout is how long a stop waits for each file outside the data directory.
const closeTimeout = 5 * time.Second

// closeInTime runs a cleanup that uses such a file, and abandons it after closeTimeout.
func closeInTime(name string, cleanup func() error) error {
	return (&abandon.Runner{Timeout: closeTimeout}).Run(context.Background(), name, cleanup)
}

// fail delivers a fatal error to Agent.Failed, which stops the agent.
func (l *lifecycle) fail(err error) {
	select {
	case l.failed <- err:
	default:
	}
}

// env holds the state that Start fills in step by step. The components that New creates share it, because auto_config may
// still replace the configuration. Other packages get only the values that they need.
type env struct {
	lifecycle
	Cfg     *config.Config                // as loaded at startup
	current atomic.Pointer[config.Config] // with reloads applied
	NodeID  string
	Metrics *telemetry.Registry
	Tokens  *token.Store
	keyring atrest.Keyring // keys for encryption at rest
	tick    retry.Tick
	files   *abandon.Runner // for files outside the data directory

	credentials credentialSource
	enrolled    *enroll.Host // nil without enrollment
}
