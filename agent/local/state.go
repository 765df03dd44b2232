// Package local holds the services, checks and maintenance state registered on this agent. It persists them in the data
// directory and syncs them to the catalog (anti-entropy). Package health runs the checks.
package local

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/rpc"
)

// Config configures a State. Node, Catalog and Log are required.
type Config struct {
	Node    *catalog.Node   // this agent's node
	Server  bool            // the agent is a server, so anti-entropy must not remove the consul service
	DataDir string          // directory for registrations; "" disables persistence
	AtRest  *atrest.Keyring // encrypts persisted registrations; nil disables encryption
	Catalog Catalog
	Central CentralConfig // nil leaves proxies as registered
	// Maintenance holds the maintenance changes that were made through the catalog. Nil means that there are none.
	Maintenance MaintenanceRequests
	// SyncRequests starts a full sync without delay. It may be nil.
	SyncRequests <-chan struct{}
	// Health configures the check scheduler. Alias is used only for other nodes, and Reap is overridden.
	Health   health.Config
	Runner   Runner        // replaces the scheduler in tests
	Settings Settings      // initial settings; see Reload
	Tokens   func() Tokens // nil means no tokens
	// HeartbeatsRefused reports whether the agent cannot verify a token now, or could not verify some token within the given time.
	// It may block for seconds. Nil means never.
	HeartbeatsRefused func(token string, within time.Duration) bool
	// HostTime reads the clocks that decide whether a restart retains check statuses. Nil means the operating system's.
	HostTime func() HostTime
	// ClusterSize returns the number of members, which scales the sync interval. Nil means 1.
	ClusterSize  func() int
	SyncInterval time.Duration // between full syncs in a small cluster; 0 means a minute
	SidecarPorts PortRange     // for sidecars without a port; zero means 21000 to 21255
	ExposePorts  PortRange     // for exposed checks; zero exposes none
	MaxOutput    int           // maximum check output, in bytes; 0 means 4096
	Definitions  Definitions   // initial definitions; see Reload
	Log          *slog.Logger
}

// Definitions are the services and checks that the configuration defines.
type Definitions struct {
	Services []*catalog.ServiceDefinition
	Checks   []*catalog.CheckDefinition
}

// Settings are the reloadable settings.
type Settings struct {
	// CheckUpdateInterval delays the sync of output-only changes; 0 syncs them immediately.
	CheckUpdateInterval time.Duration
	DiscardCheckOutput  bool // neither store nor sync check output
}

// A PortRange is an inclusive range of ports.
type PortRange struct{ Min, Max int }

// A Runner runs checks, as health.Scheduler does. Only SetTTL may report a result or wait for a report: the other methods are called
// with the table locked.
type Runner interface {
	Validator
	// Add starts a check, replacing any with the same ID.
	Add(c health.Check) error
	// Remove stops a check. A result in flight may still be reported.
	Remove(id string)
	// SetTTL updates a TTL check. It fails if no TTL check has that ID.
	SetTTL(id, status, output string) error
	// ResetCountdown ends a check's deregister_critical_service_after, without waiting for a report.
	ResetCountdown(id string)
}

// A Validator decides which checks an agent accepts.
type Validator interface {
	// Allowed returns an error if a check is not permitted. remote is true for a check from the HTTP API.
	Allowed(d *catalog.CheckDefinition, remote bool) error
	// Supports fails if this agent cannot run a check, so that a registration can be rejected before it changes anything.
	Supports(d *catalog.CheckDefinition) error
}

// A State holds one agent's services and checks. It is safe for concurrent use.
type State struct {
	Config
	disk      store
	scheduler *health.Scheduler // nil if Config.Runner was set

	locks changeLocks

	lifetime context.Context // ends at Stop
	cancel   context.CancelFunc

	startup *startup // nil once New has returned

	maintenanceChanges atomic.Uint64 // counts local changes of maintenance mode; incremented under the check's ID lock

	mu       sync.Mutex // guards the fields below and the table's entries
	table    *table
	settings Settings
	stopped  bool
	reserved map[string]*catalog.ServiceDefinition // registrations in flight by ID, whose ports no sidecar may get
	stop     context.CancelFunc                    // stops anti-entropy; nil unless it is running

	proxiesChanged chan struct{} // wakes the centralWatcher

	checkpointer *checkpointer
	exposer      *exposer
	persister    *persister
	syncer       *syncer
	running      sync.WaitGroup
}

// New returns a State with the configured and persisted registrations. It fails if the data directory is unreadable or a definition
// is invalid.
func New(c Config) (*State, error) {
	if c.Tokens == nil {
		c.Tokens = func() Tokens { return Tokens{} }
	}
	if c.ClusterSize == nil {
		c.ClusterSize = func() int { return 1 }
	}
	if c.HostTime == nil {
		c.HostTime = readHostTime
	}
	if c.SyncInterval == 0 {
		c.SyncInterval = time.Minute
	}
	if c.SidecarPorts == (PortRange{}) {
		c.SidecarPorts = PortRange{21000, 21255}
	}
	if c.MaxOutput == 0 {
		c.MaxOutput = 4096
	}
	s := &State{
		Config: c, table: newTable(c.Node, c.Server), reserved: map[string]*catalog.ServiceDefinition{},
		disk:     store{dir: c.DataDir, log: c.Log, atRest: c.AtRest, syncFile: (*os.File).Sync, syncDir: atomicfile.SyncDir},
		locks:    changeLocks{slots: semaphore.NewWeighted(maxConcurrentChanges)},
		settings: c.Settings, proxiesChanged: make(chan struct{}, 1),
	}
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	s.persister = &persister{state: s, stale: fileSet{}}
	s.exposer = &exposer{state: s, proxies: map[string]bool{}}
	s.checkpointer = &checkpointer{state: s, changed: make(chan struct{}, 1), stop: func() {}}
	s.syncer = newSyncer(s)
	if s.Runner == nil {
		s.scheduler = s.newScheduler()
		s.Runner = s.scheduler
	}
	if err := s.disk.open(); err != nil {
		return nil, err
	}
	unlock := s.locks.lockAll()
	err := loader{s}.load(c.Definitions)
	unlock()
	if err != nil {
		s.Stop()
		return nil, err
	}
	return s, nil
}

func (s *State) newScheduler() *health.Scheduler {
	c := s.Health
	c.Alias, c.Reap = s, s.Reap
	return health.New(c)
}

// Reencrypt rewrites all registration files and the checkpoint with the active key.
func (s *State) Reencrypt() error {
	if s.DataDir == "" {
		return nil
	}
	defer s.locks.lockAll()()
	files, err := s.disk.files()
	for _, path := range files {
		unlock := s.locks.ttlFiles.lock(path)
		err = errors.Join(err, s.AtRest.Reencrypt(path))
		unlock()
	}
	return errors.Join(err, s.checkpointer.save())
}

// Files returns the paths of all registration files and the checkpoint.
func (s *State) Files() ([]string, error) {
	if s.DataDir == "" {
		return nil, nil
	}
	defer s.locks.lockAll()()
	files, err := s.disk.files()
	if path := s.checkpointer.path(); s.disk.has(path) {
		files = append(files, path)
	}
	return files, err
}

// Services returns the registered services by ID. The rows are shared and must not be modified.
func (s *State) Services() map[string]*catalog.Instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := make(map[string]*catalog.Instance, len(s.table.services))
	for id, e := range s.table.services {
		if !e.deleted {
			rows[id] = e.row
		}
	}
	return rows
}

// Service returns a service and a channel that is closed when it changes or is deregistered. Both are nil if it is not registered.
func (s *State) Service(id string) (row *catalog.Instance, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.service(id); e != nil {
		return e.row, e.changed
	}
	return nil, nil
}

// Checks returns the registered checks by ID. The rows are shared and must not be modified.
func (s *State) Checks() map[string]*catalog.Check {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := make(map[string]*catalog.Check, len(s.table.checks))
	for id, e := range s.table.checks {
		if !e.deleted {
			rows[id] = e.row
		}
	}
	return rows
}

// CheckRow returns a check, or nil if it is not registered. The row is shared and must not be modified.
func (s *State) CheckRow(id string) *catalog.Check {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.check(id); e != nil {
		return e.row
	}
	return nil
}

// UnknownService returns the error for a service that is not registered here.
func UnknownService(id string) error {
	return rpc.Errorf(rpc.NotFound, "Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)
}

// UnknownCheck returns the error for a check that is not registered here.
func UnknownCheck(id string) error {
	return rpc.Errorf(rpc.NotFound, "Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// signal does a non-blocking send on a channel with capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
