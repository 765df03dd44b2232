package operator

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"lictor/agent"
	"lictor/agent/audit"
	"lictor/agent/datadir"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/textfile"
	"lictor/internal/schema"
	"lictor/raftstore"
)

// confirmation is the word that the operator must type to confirm a recovery.
const confirmation = "recover"

// NewRaftRecover implements "lictor operator raft recover".
func NewRaftRecover(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	dir := fs.String("data-dir", "", "The data `directory` of the stopped server.")
	keyFile := fs.String("key-file", "", "Encryption key `file`. Required if the server sets encryption_at_rest.key_file.")
	yes := fs.Bool("yes", false, "Skip the confirmation prompt.")
	var servers serverList
	fs.Var(&servers, "server", "A `server` of the recovered cluster, as ID=ADDRESS:PORT or ID=ADDRESS:PORT,non-voter. "+
		"May be repeated. Default: the list in raft/peers.json in the data directory.")
	return func(_ context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		if *dir == "" {
			return cli.Failf("Error recovering: -data-dir is required")
		}
		*dir = datadir.Resolve(*dir)
		nodeID, err := textfile.Read(filepath.Join(*dir, "node-id"))
		if err != nil {
			return cli.Failf("Error recovering: not a server data directory: %w", err)
		}
		id := strings.TrimSpace(string(nodeID))
		unlock, err := agent.LockDir(*dir)
		if errors.Is(err, agent.ErrInUse) {
			return cli.Failf("Error recovering: an agent is using the data directory %s: stop it first", *dir)
		}
		if err != nil {
			return cli.Failf("Error recovering: %w", err)
		}
		defer unlock()
		if _, err := os.Stat(filepath.Join(*dir, "raft", "peers.json")); err != nil && len(servers) == 0 {
			return cli.Failf("Error recovering: list the servers of the recovered cluster with -server, or in raft/peers.json in the data directory %s", *dir)
		}
		ring := new(atrest.Keyring)
		if *keyFile != "" {
			keys, err := atrest.Load(*keyFile, false)
			if err != nil {
				return cli.Failf("Error recovering: -key-file: %w", err)
			}
			ring.SetKeys(keys)
		}
		log := slog.New(slog.DiscardHandler)
		plan, err := raftstore.PlanRecovery(raftstore.Config{Schema: schema.New(nil), ID: id, Dir: filepath.Join(*dir, "raft"),
			Log: log, RaftLog: logging.Hclog(log, "raft"), AtRest: ring}, servers)
		if err != nil {
			return cli.Failf("Error recovering: %w", err)
		}
		defer plan.Close()
		describeRecovery(c, id, plan)
		if !*yes && !confirm(c) {
			return cli.Failf("Nothing was changed.")
		}
		err = plan.Apply()
		auditErr := auditRecovery(*dir, plan, err)
		if err != nil {
			return cli.Failf("Error recovering: %w", err)
		}
		if auditErr != nil {
			c.Printf("Warning: failed to record the recovery for the audit log: %s\n", auditErr)
		}
		c.Printf("Recovered. Repeat this with the same server list on every other surviving server, then start them all.\n")
		return nil
	}
}

// auditRecovery saves a record that the agent adds to its audit log on the next start.
func auditRecovery(dir string, plan *raftstore.Recovery, err error) error {
	var servers []string
	for _, s := range plan.Next {
		servers = append(servers, s.ID+"="+s.Address)
	}
	r := audit.Response{Status: "done"}
	if err != nil {
		r = audit.Response{Status: "failed", Error: err.Error()}
	}
	return audit.AppendPending(dir, "", audit.Request{Operation: "operator raft recover", Endpoint: dir, Query: map[string][]string{"server": servers}}, r)
}

// describeRecovery prints the current and the planned Raft configuration.
func describeRecovery(c *cli.Console, id string, r *raftstore.Recovery) {
	c.Printf("The log ends at index %d, term %d. Compare this with the other servers: the most recent log has the highest term, then the\n"+
		"highest index.\n\nCurrent Raft configuration:\n", r.LastIndex, r.LastTerm)
	c.Columns(recoveryTable(r.Current))
	from := "from the command line"
	if r.FromPeersFile {
		from = "from peers.json"
	}
	c.Printf("\nNew Raft configuration, %s:\n", from)
	c.Columns(recoveryTable(r.Next))
	if !r.IncludesSelf() {
		c.Printf("\nThis server, %s, is not in the new configuration and will not be a Raft peer.\n", id)
	}
	c.Printf("\nRecovery commits every entry in this log. Writes stored only on the lost servers cannot be recovered.\n")
}

func recoveryTable(servers []raftstore.Server) [][]string {
	table := [][]string{{"ID", "Address", "Voter"}}
	for _, s := range servers {
		table = append(table, []string{s.ID, s.Address, strconv.FormatBool(s.Voter)})
	}
	return table
}

func confirm(c *cli.Console) bool {
	c.Printf("\nType %q to continue: ", confirmation)
	line, _ := bufio.NewReader(c.In).ReadString('\n')
	return strings.TrimSpace(line) == confirmation
}

// serverList is a flag that may be repeated.
type serverList []raftstore.Server

// String implements flag.Value.
func (l *serverList) String() string { return "" }

// Set implements flag.Value.
func (l *serverList) Set(text string) error {
	id, address, ok := strings.Cut(text, "=")
	address, suffix, hasSuffix := strings.Cut(address, ",")
	if !ok || id == "" || address == "" || hasSuffix && suffix != "non-voter" {
		return fmt.Errorf("must be ID=ADDRESS:PORT or ID=ADDRESS:PORT,non-voter")
	}
	*l = append(*l, raftstore.Server{ID: id, Address: address, Voter: !hasSuffix})
	return nil
}
