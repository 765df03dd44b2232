package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"lictor/internal/foundation/sys/atomicfile"
)

// Files in -state-dir.
const (
	journalFile    = "progress.json"
	backupSnapshot = "before.snap"
	finalSnapshot  = "final.snap"
)

// journal persists what a resumed cutover cannot learn from the servers. Intent is recorded before the action.
type journal struct {
	dir string

	Settings sharedSettings
	Servers  []*oldServer // in the order of -from
	Clients  []string     // gossip addresses
	WANPeers []string     // gossip addresses of the servers in other datacenters; NODE.DC/ADDRESS with WANGateways, unless 0.10.0 wrote them
	Primary  string       // the primary datacenter
	Keyrings keyrings

	WANGateways bool `json:",omitempty"` // the servers federate through mesh gateways

	Leader  string // node ID of the last confirmed leader
	Term    uint64 // its Raft term
	LogTerm uint64 // the highest term seen in any server's log

	SnapshotIndex  uint64 // of finalSnapshot; 0 while there is no valid one
	StartRequested bool
	RestoreSent    bool
	Done           bool
}

// sharedSettings must be equal on the old and the new servers.
type sharedSettings struct {
	Datacenter             string
	ACLs, GossipEncryption bool
}

// oldServer is a Consul server.
type oldServer struct {
	Name, IP, ID, HTTP string
	StopRequested      bool

	api *serverAPI
}

func (j *journal) path(name string) string { return filepath.Join(j.dir, name) }

func (j *journal) load(from []*serverAPI) error {
	content, err := os.ReadFile(j.path(journalFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(content, j)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", j.path(journalFile), err)
	}
	if !slices.EqualFunc(j.Servers, from, func(s *oldServer, api *serverAPI) bool { return s != nil && s.HTTP == api.address }) {
		*j = journal{dir: j.dir}
		return fmt.Errorf("%s belongs to a cutover with other -from addresses: repeat those, or use another -state-dir", j.dir)
	}
	for i, s := range j.Servers {
		s.api = from[i]
	}
	return nil
}

func (j *journal) save() error {
	content, err := json.MarshalIndent(j, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Replace(j.path(journalFile), content, 0o600)
}

// begun reports whether a Consul server may have been stopped or its state restored.
func (j *journal) begun() bool {
	return j.RestoreSent || slices.ContainsFunc(j.Servers, func(s *oldServer) bool { return s != nil && s.StopRequested })
}

// advice tells the operator how to continue after a failure.
func (j *journal) advice() string {
	switch {
	case j.Done:
		return "If you went back to Consul, cut over again with a new -state-dir. Otherwise keep the Consul servers stopped."
	case j.RestoreSent:
		return "Run the same command again to resume. The Lictor servers may have accepted writes: read \"Going back to Consul\" in docs/operations/migrating.md before you restart a Consul server."
	case j.begun():
		return "Run the same command again to resume. To cancel without losing data, stop the Lictor servers, " + discardLictorData +
			", start all Consul servers and delete " + j.dir + "."
	}
	return "This run has not stopped any server."
}
