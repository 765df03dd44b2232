// Package initialize implements the init commands, which create and maintain a cluster directory.
package initialize

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"lictor/agent/config"
	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/tlsconfig"
)

type initOptions struct {
	dir                string
	servers, clients   int
	datacenter, domain string
	addresses          cli.List // of the servers
	clientAddresses    cli.List
	production         bool
	days               int
	configDir, dataDir string // on the hosts
	primaryDir         string // init directory of the primary datacenter
	primary            primary
}

// primary holds the settings that a secondary datacenter takes from the primary.
type primary struct {
	name      string
	servers   []string // addresses for retry_join_wan
	gossipKey string
	ca        tlsconfig.Pair
	trusted   []byte // two CAs during a rotation
}

// NewInit implements "lictor init".
func NewInit(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var o initOptions
	fs.StringVar(&o.dir, "dir", defaultDir, "Output `directory`. It must not exist.")
	fs.IntVar(&o.servers, "servers", 3, "The `number` of servers: 1, 3, 5 or 7.")
	fs.IntVar(&o.clients, "clients", 0, "The `number` of client agents to generate files for.")
	fs.StringVar(&o.datacenter, "dc", "dc1", "The `name` of the datacenter.")
	fs.StringVar(&o.domain, "domain", "consul", "The cluster's `domain`.")
	fs.Var(&o.addresses, "address", "Server IP `address`, reachable by the other agents. Repeat once per server.")
	fs.Var(&o.clientAddresses, "client-address", "Client agent IP `address`. Repeat once per client agent. Implies -clients.")
	fs.BoolVar(&o.production, "production", false, "Serve HTTPS and DNS on each host's address, without client certificates, and enable the web UI and "+
		"hourly backups. Also generates the standard ACL tokens and a Prometheus configuration.")
	fs.IntVar(&o.days, "days", 365, "Validity of the agent certificates in `days`. The CA is valid for ten years.")
	fs.StringVar(&o.configDir, "config-dir", "/etc/lictor.d", "Configuration `directory` on each host.")
	fs.StringVar(&o.dataDir, "data-dir", "/var/lib/lictor", "The data `directory` on each host.")
	fs.StringVar(&o.primaryDir, "beside", "", "Generate a secondary datacenter from the primary's init `directory`, which must have the CA key in ca/. "+
		"Both share the domain, CA, gossip key and ACL tokens.")
	return func(_ context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		if o.primaryDir != "" {
			if err := o.loadPrimary(); err != nil {
				return err
			}
		}
		o.domain = tlsconfig.Domain(o.domain)
		o.clients = cmp.Or(o.clients, len(o.clientAddresses))
		if err := cmp.Or(o.check(), o.checkAddresses()); err != nil {
			return err
		}
		return o.write(c)
	}
}

// loadPrimary loads the primary datacenter's settings and CA.
func (o *initOptions) loadPrimary() error {
	dir, err := filepath.Abs(o.primaryDir)
	if err != nil {
		return cli.Failf("-beside: %w", err)
	}
	o.primaryDir = dir
	file := filepath.Join(dir, "server-1", configFile)
	if !exists(file) { // server-1 has been removed
		p, err := loadCluster(dir)
		if err != nil {
			return cli.Failf("-beside: %w", err)
		}
		file = p.path(p.agents[0].dir, configFile)
	}
	loaded, err := config.Load(config.Options{Paths: []string{file}})
	if err != nil {
		return cli.Failf("-beside: %w", err)
	}
	c := loaded.Config
	switch {
	case c.Federate.Primary != c.Node.Datacenter:
		return cli.Failf("-beside: %s belongs to a secondary datacenter: use the directory of the primary, %s", file, c.Federate.Primary)
	case c.Gossip.EncryptKey == "":
		return cli.Failf("-beside: %s has no gossip key: set encrypt", file)
	case len(c.Join.RetryJoin) == 0 || slices.Contains(c.Join.RetryJoin, placeholderAddress(0)):
		return cli.Failf("-beside: %s has no server addresses: set retry_join", file)
	case o.datacenter == c.Node.Datacenter:
		return cli.Failf("-dc is %q, the name of the primary datacenter: choose a different name", o.datacenter)
	}
	o.primary = primary{name: c.Node.Datacenter, gossipKey: c.Gossip.EncryptKey}
	for _, address := range c.Join.RetryJoin {
		if host, _, err := net.SplitHostPort(address); err == nil { // Strip the LAN port.
			address = host
		}
		if port := c.Network.Ports.SerfWAN; port != config.Default().Network.Ports.SerfWAN {
			address = net.JoinHostPort(address, strconv.Itoa(port))
		}
		o.primary.servers = append(o.primary.servers, address)
	}
	o.domain = c.DNS.Domain
	if o.primary.ca, err = certfile.ReadPair(filepath.Join(dir, "ca", "ca.pem"), filepath.Join(dir, "ca", "ca-key.pem")); err != nil {
		return cli.Failf("-beside: cannot load the CA to sign certificates: %w", err)
	}
	o.primary.trusted, err = (&cluster{dir: dir}).trustedCAs()
	return err
}

const maxClients = 1000

func (o *initOptions) check() error {
	switch {
	case o.servers < 1 || o.servers > 7 || o.servers%2 == 0:
		return cli.Failf("-servers is %d: it must be 1, 3, 5 or 7", o.servers)
	case o.clients < 0 || o.clients > maxClients:
		return cli.Failf("-clients is %d: it must be from 0 to %d", o.clients, maxClients)
	case len(o.addresses) > 0 && len(o.addresses) != o.servers:
		return cli.Failf("-address is given %d times for %d servers: give it once for each, or not at all", len(o.addresses), o.servers)
	case !filepath.IsAbs(o.configDir) || strings.ContainsAny(o.configDir, "\"\n$\\"):
		return cli.Failf("-config-dir is %q: it must be an absolute path", o.configDir)
	case !filepath.IsAbs(o.dataDir) || strings.ContainsAny(o.dataDir, "\"\n$\\"):
		return cli.Failf("-data-dir is %q: it must be an absolute path", o.dataDir)
	case strings.Contains(o.domain, `"`) || strings.Contains(o.domain, "${"):
		return cli.Failf("-domain is %q: it must be a DNS name", o.domain)
	}
	for _, a := range o.addresses {
		if _, err := netip.ParseAddr(a); err != nil {
			return cli.Failf("-address is %q, which is not an IP address", a)
		}
	}
	if _, err := certfile.ValidDays(o.days); err != nil {
		return err
	}
	for _, r := range o.datacenter {
		if (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_' {
			return cli.Failf("-dc is %q: use only lower-case letters, digits, - and _", o.datacenter)
		}
	}
	return cmp.Or(certfile.CheckNamePart("-dc", o.datacenter), certfile.CheckNamePart("-domain", o.domain))
}

// checkAddresses checks the addresses that -production and -client-address need.
func (o *initOptions) checkAddresses() error {
	switch {
	case !o.production && len(o.clientAddresses) == 0:
		return nil
	case o.production && len(o.addresses) == 0:
		return cli.Failf("-production needs the hosts' addresses for their certificates: give -address once for each server")
	case len(o.clientAddresses) != o.clients:
		return cli.Failf("-client-address is given %d times for %d clients: give it once for each", len(o.clientAddresses), o.clients)
	}
	seen := map[string]bool{}
	for _, list := range []cli.List{o.addresses, o.clientAddresses} {
		for i, text := range list {
			address, err := hostAddress(text)
			if err != nil {
				return err
			}
			if seen[address] {
				return cli.Failf("The address %s is given twice: each agent needs its own", address)
			}
			list[i], seen[address] = address, true
		}
	}
	return nil
}

// hostAddress returns the canonical form of an IP address at which other hosts can reach an agent.
func hostAddress(text string) (string, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" {
		return "", cli.Failf("%q is not the IP address of a host", text)
	}
	return ip.Unmap().String(), nil
}

// placeholderAddress returns a placeholder for an unknown server address.
func placeholderAddress(i int) string { return fmt.Sprintf("server-%d.example.com", i+1) }

// plan returns the cluster that the flags describe.
func (o *initOptions) plan() *cluster {
	cl := &cluster{
		primaryDir: o.primaryDir, Production: o.production, Datacenter: o.datacenter, Domain: o.domain, ConfigDir: o.configDir, DataDir: o.dataDir,
		Expect: o.servers, Join: o.addresses, Primary: o.primary.name, JoinWAN: o.primary.servers, GossipKey: cmp.Or(o.primary.gossipKey, newGossipKey()),
	}
	add := func(kind string, count int, addresses []string) {
		for i := range count {
			a := newAgent(fmt.Sprintf("%s-%d", kind, i+1), kind == "server")
			if len(addresses) > 0 {
				a.Address = addresses[i]
			}
			cl.agents = append(cl.agents, a)
		}
	}
	add("server", o.servers, o.addresses)
	add("client", o.clients, o.clientAddresses)
	for i := len(cl.Join); i < o.servers; i++ {
		cl.Join = append(cl.Join, placeholderAddress(i))
	}
	return cl
}

// write writes all files into a directory that does not exist yet.
func (o *initOptions) write(c *cli.Console) error {
	cl := o.plan()
	err := createDirectory(o.dir, func(staging string) error {
		cl.dir = staging
		return o.fill(cl)
	})
	if err != nil {
		return err
	}
	generated := "a CA, a gossip key, and "
	if o.primaryDir != "" {
		generated = ""
	}
	c.Printf("==> Wrote %sfiles for %d servers and %d clients to %s\n", generated, o.servers, o.clients, o.dir)
	c.WarnIfExposed(filepath.Join(o.dir, lockFile))
	c.Printf("==> See %s for the next steps\n", filepath.Join(o.dir, "NEXT-STEPS.txt"))
	return nil
}

// fill writes the files of a new cluster into its empty directory.
func (o *initOptions) fill(cl *cluster) (err error) {
	ca, trusted := o.primary.ca, o.primary.trusted
	if o.primaryDir == "" {
		if ca, err = cl.createCA(currentCA); err != nil {
			return err
		}
		trusted = ca.Cert
	}
	w := &writer{cluster: cl, ca: ca, trusted: trusted, days: o.days}
	for _, a := range cl.agents {
		w.agent(cl.path(a.dir), a)
	}
	w.template(cl.path("cli", "cli.env"), environment, cl, certfile.PublicMode)
	w.cliCertificate()
	w.file(cl.path(lockFile), nil, certfile.SecretMode)
	steps := nextSteps
	if cl.Production {
		steps = productionSteps
		w.prometheus()
	}
	w.template(cl.path("NEXT-STEPS.txt"), steps, cl, certfile.PublicMode)
	if w.err != nil || !cl.Production {
		return w.err
	}
	_, err = cl.updateTokens(nil)
	return err
}
