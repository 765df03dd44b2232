package initialize

import (
	"cmp"
	"errors"
	"flag"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/tlsconfig"
)

const (
	defaultDir = "lictor-cluster"
	configFile = "lictor.hcl"
	httpsPort  = "8501"
)

// A cluster is the directory that lictor init writes for one datacenter:
//
//	ca/                the CA; ca-next/ and ca-previous/ exist during its rotation
//	cli/               the trusted CAs, and a certificate for the CLI
//	NAME/              one agent's configuration directory
//	prometheus/        with -production
//	removed/           the directories of removed agents, and replaced CAs
//	tokens.json        the standard tokens; see tokenRecord
//	management.token
//	.lock              held by a command that changes the directory
//
// There is no list of agents or settings. They are read from the agents' configuration files, which operators edit.
// Templates use the exported fields.
type cluster struct {
	dir        string
	primaryDir string // of the primary datacenter; "" in the primary, or if -beside is missing
	agents     []agent

	Production         bool
	Datacenter, Domain string
	ConfigDir, DataDir string // on the hosts
	Expect             int    // bootstrap_expect; 0 for none
	Join               []string
	Primary            string // the primary datacenter's name; "" in the primary
	JoinWAN            []string
	GossipKey          string
}

// An agent is one agent's directory in a cluster.
type agent struct {
	dir  string // relative to the cluster directory
	port string // for HTTPS

	Name    string
	Server  bool
	Address string // "" if unknown
}

func newAgent(name string, server bool) agent {
	return agent{dir: name, port: httpsPort, Name: name, Server: server}
}

func (cl *cluster) path(elements ...string) string {
	return filepath.Join(cl.dir, filepath.Join(elements...))
}

func (cl *cluster) targetsFile(datacenter string) string {
	return cl.path("prometheus", "targets-"+datacenter+".json")
}

// Guessed reports whether retry_join has placeholders.
func (cl *cluster) Guessed() bool { return slices.Contains(cl.Join, placeholderAddress(0)) }

// CADir returns the CA's directory, as NEXT-STEPS.txt names it.
func (cl *cluster) CADir() string { return filepath.Join(cl.primaryDir, currentCA) }

// Beside returns the -beside flag that the subcommands need, with a leading space, or "".
func (cl *cluster) Beside() string {
	if cl.primaryDir == "" {
		return ""
	}
	return " -beside=" + cli.ShellQuote(cl.primaryDir)
}

// endpoint returns the agent's HTTPS address. Without -production, it is reachable only on the agent's host.
func (cl *cluster) endpoint(a agent) string {
	if !cl.Production {
		return net.JoinHostPort("127.0.0.1", a.port)
	}
	return net.JoinHostPort(a.Address, a.port)
}

// find returns the agent with a name or an address.
func (cl *cluster) find(nameOrAddress string) (agent, error) {
	address, _ := hostAddress(nameOrAddress)
	for _, a := range cl.agents {
		if a.Name == nameOrAddress || (address != "" && a.Address == address) {
			return a, nil
		}
	}
	return agent{}, cli.Failf("%s has no agent with the name or address %q", cl.dir, nameOrAddress)
}

// serverAddresses returns the servers' addresses, or nil if one is unknown.
func (cl *cluster) serverAddresses() []string {
	var all []string
	for _, a := range cl.agents {
		if a.Server {
			all = append(all, a.Address)
		}
	}
	if slices.Contains(all, "") {
		return nil
	}
	return all
}

// primary returns the cluster that has the CA and the management token.
func (cl *cluster) primary() (*cluster, error) {
	if cl.Primary == "" {
		return cl, nil
	}
	if cl.primaryDir == "" {
		return nil, cli.Failf("%s belongs to a secondary datacenter: give the directory of the primary, %s, with -beside", cl.dir, cl.Primary)
	}
	p, err := loadCluster(cl.primaryDir)
	if err == nil && p.Datacenter != cl.Primary {
		err = cli.Failf("-beside: %s belongs to %s, but the primary datacenter is %s", p.dir, p.Datacenter, cl.Primary)
	}
	return p, err
}

// dirFlags selects an existing cluster directory.
type dirFlags struct{ dir, beside string }

func (d *dirFlags) declare(fs *flag.FlagSet) {
	fs.StringVar(&d.dir, "dir", defaultDir, "The cluster `directory` that lictor init wrote.")
}

// declareWithPrimary is declare for a command that needs the CA or the management token.
func (d *dirFlags) declareWithPrimary(fs *flag.FlagSet) {
	d.declare(fs)
	fs.StringVar(&d.beside, "beside", "", "For a secondary datacenter: the cluster `directory` of the primary.")
}

// load loads the directory for a command that takes no more arguments.
func (d *dirFlags) load(args []string) (*cluster, error) {
	if err := cli.NoArguments(args); err != nil {
		return nil, err
	}
	cl, err := loadCluster(d.dir)
	if err != nil {
		return nil, err
	}
	if d.beside != "" && cl.Primary == "" {
		return nil, cli.Failf("-beside: %s does not belong to a secondary datacenter", d.dir)
	}
	cl.primaryDir = d.beside
	return cl, nil
}

// loadCluster reads a cluster directory. The first server's configuration supplies the shared settings.
func loadCluster(dir string) (*cluster, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, cli.Failf("Error reading the cluster directory: %w. Give the directory that lictor init wrote with -dir", err)
	}
	cl := &cluster{dir: dir}
	configs := map[string]settings{}
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		t, err := readSettings(cl.path(e.Name(), configFile))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		if strings.HasPrefix(strings.TrimSpace(t.text), "{") { // the JSON parser gives no positions to edit at
			return nil, cli.Failf("%s must be HCL, not JSON", cl.path(e.Name(), configFile))
		}
		a := agent{dir: e.Name(), port: cmp.Or(t.value("ports.https"), httpsPort), Name: t.value("node_name"), Server: t.value("server") == "true"}
		a.Address, _ = hostAddress(t.value("bind_addr"))
		if a.Name == "" || configs[a.Name].text != "" {
			return nil, cli.Failf("%s must set a node_name that no other agent has", cl.path(a.dir, configFile))
		}
		cl.agents, configs[a.Name] = append(cl.agents, a), t
	}
	cl.sortAgents()
	if len(cl.agents) == 0 || !cl.agents[0].Server {
		return nil, cli.Failf("%s has no server's directory. Give the directory that lictor init wrote with -dir", dir)
	}
	return cl, cl.applySettings(configs[cl.agents[0].Name])
}

// sortAgents puts servers first, and server-2 before server-10.
func (cl *cluster) sortAgents() {
	rank := map[bool]int{true: 0, false: 1}
	slices.SortFunc(cl.agents, func(a, b agent) int {
		return cmp.Or(cmp.Compare(rank[a.Server], rank[b.Server]), cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
}

func (cl *cluster) applySettings(t settings) error {
	caFile := cmp.Or(t.value("tls.defaults.ca_file"), t.value("tls.internal_rpc.ca_file"), t.value("tls.https.ca_file"), t.value("ca_file"))
	if caFile == "" {
		return cli.Failf("%s does not set tls.defaults.ca_file", cl.path(cl.agents[0].dir, configFile))
	}
	for _, key := range []string{"datacenter", "domain", "data_dir", "encrypt"} {
		if t.value(key) == "" {
			return cli.Failf("%s does not set %s", cl.path(cl.agents[0].dir, configFile), key)
		}
	}
	cl.Production = exists(cl.targetsFile(t.value("datacenter"))) || strings.Contains(t.text, productionHeader)
	cl.Datacenter, cl.Domain, cl.GossipKey = t.value("datacenter"), tlsconfig.Domain(t.value("domain")), t.value("encrypt")
	cl.ConfigDir, cl.DataDir = path.Dir(caFile), t.value("data_dir")
	cl.Expect, _ = strconv.Atoi(t.value("bootstrap_expect"))
	cl.Join, cl.JoinWAN = t.list("retry_join"), t.list("retry_join_wan")
	if primary := t.value("primary_datacenter"); primary != cl.Datacenter {
		cl.Primary = primary
	}
	for _, a := range cl.agents {
		if cl.Production && a.Address == "" {
			return cli.Failf("%s must set bind_addr to the host's IP address", cl.path(a.dir, configFile))
		}
	}
	return nil
}
