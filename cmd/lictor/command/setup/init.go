// Package setup implements the init and tls commands, which generate files and need no running agent.
package setup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/google/uuid"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/tlsconfig"
)

type initOptions struct {
	dir                string
	servers, clients   int
	datacenter, domain string
	addresses          cli.List // of the servers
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
}

// NewInit implements "lictor init".
func NewInit(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var o initOptions
	fs.StringVar(&o.dir, "dir", "lictor-cluster", "Output `directory`. It must not exist.")
	fs.IntVar(&o.servers, "servers", 3, "The `number` of servers: 1, 3, 5 or 7.")
	fs.IntVar(&o.clients, "clients", 0, "The `number` of client agents to generate files for.")
	fs.StringVar(&o.datacenter, "dc", "dc1", "The `name` of the datacenter.")
	fs.StringVar(&o.domain, "domain", "consul", "The cluster's `domain`.")
	fs.Var(&o.addresses, "address", "Server IP `address`, reachable by the other agents. Repeat once per server.")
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
		if err := o.check(); err != nil {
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
	file := filepath.Join(dir, "server-1", "lictor.hcl")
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
	o.domain = strings.TrimSuffix(c.DNS.Domain, ".")
	if o.primary.ca, err = readPair(filepath.Join(dir, "ca", "ca.pem"), filepath.Join(dir, "ca", "ca-key.pem")); err != nil {
		return cli.Failf("-beside: cannot load the CA to sign certificates: %w", err)
	}
	return nil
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
	}
	for _, a := range o.addresses {
		if _, err := netip.ParseAddr(a); err != nil {
			return cli.Failf("-address is %q, which is not an IP address", a)
		}
	}
	if _, err := validDays(o.days); err != nil {
		return err
	}
	for _, r := range o.datacenter {
		if (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_' {
			return cli.Failf("-dc is %q: use only lower-case letters, digits, - and _", o.datacenter)
		}
	}
	return cmp.Or(checkNamePart("-dc", o.datacenter), checkNamePart("-domain", o.domain))
}

// agentPlan is the template data for one agent.
type agentPlan struct {
	*initOptions
	Name          string
	Server        bool
	Address       string // "" if unknown
	Key           string // gossip key
	RecoveryToken string // different for each agent, so that one host's files give no access to another agent
}

// The templates call these methods.

func (m *agentPlan) Dir() string        { return m.configDir }
func (m *agentPlan) DataDir() string    { return m.dataDir }
func (m *agentPlan) Datacenter() string { return m.datacenter }
func (m *agentPlan) Domain() string     { return m.domain }
func (m *agentPlan) Servers() int       { return m.servers }
func (m *agentPlan) Primary() string    { return m.primary.name }
func (m *agentPlan) CA() string         { return filepath.Join(m.primaryDir, "ca") }
func (m *agentPlan) JoinWAN() string    { return quoted(m.primary.servers) }
func (m *agentPlan) Guessed() bool      { return len(m.addresses) == 0 }
func (m *agentPlan) Join() string {
	addresses := m.addresses
	if len(addresses) == 0 {
		for i := range m.servers {
			addresses = append(addresses, placeholderAddress(i))
		}
	}
	return quoted(addresses)
}

// placeholderAddress returns a placeholder for an unknown server address.
func placeholderAddress(i int) string { return fmt.Sprintf("server-%d.example.com", i+1) }

// quoted formats the elements of an HCL list.
func quoted(all []string) string {
	var quoted []string
	for _, s := range all {
		quoted = append(quoted, strconv.Quote(s))
	}
	return strings.Join(quoted, ", ")
}

// write writes all files into a directory that does not exist yet.
func (o *initOptions) write(c *cli.Console) error {
	if err := requireAbsent(o.dir); err != nil {
		return err
	}
	valid, err := validDays(o.days)
	if err != nil {
		return err
	}
	w := &clusterFiles{initOptions: o, ca: o.primary.ca, valid: valid, gossipKey: o.primary.gossipKey}
	w.directory("")
	if o.primaryDir == "" {
		if err := w.generateSecrets(); err != nil {
			return err
		}
	}
	for i := range o.servers {
		m := &agentPlan{initOptions: o, Name: fmt.Sprintf("server-%d", i+1), Server: true}
		if len(o.addresses) > 0 {
			m.Address = o.addresses[i]
		}
		w.agent(m)
	}
	for i := range o.clients {
		w.agent(&agentPlan{initOptions: o, Name: fmt.Sprintf("client-%d", i+1)})
	}
	w.commandLine()
	w.template("NEXT-STEPS.txt", nextSteps, &agentPlan{initOptions: o}, publicMode)
	if w.err != nil {
		return w.err
	}
	generated := "a CA, a gossip key, and "
	if o.primaryDir != "" {
		generated = ""
	}
	c.Printf("==> Wrote %sfiles for %d servers and %d clients to %s\n", generated, o.servers, o.clients, o.dir)
	c.Printf("==> See %s for the next steps\n", filepath.Join(o.dir, "NEXT-STEPS.txt"))
	return nil
}

// clusterFiles writes the generated files and stops at the first error.
type clusterFiles struct {
	*initOptions
	ca        tlsconfig.Pair
	valid     time.Duration // certificate lifetime
	gossipKey string
	err       error
}

// generateSecrets generates the CA and gossip key, which secondary datacenters share.
func (w *clusterFiles) generateSecrets() error {
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: 3650 * day})
	if err != nil {
		return cli.Failf("%w", err)
	}
	secret := make([]byte, 32)
	rand.Read(secret)
	w.ca, w.gossipKey = ca, base64.StdEncoding.EncodeToString(secret)
	w.directory("ca")
	w.file("ca/ca.pem", ca.Cert, publicMode)
	w.file("ca/ca-key.pem", ca.Key, secretMode)
	return nil
}

func (w *clusterFiles) directory(name string) {
	if w.err == nil {
		if err := os.Mkdir(filepath.Join(w.dir, name), 0o700); err != nil {
			w.err = cli.Failf("%w", err)
		}
	}
}

func (w *clusterFiles) file(name string, content []byte, mode os.FileMode) {
	if w.err == nil {
		w.err = writeNew(filepath.Join(w.dir, name), content, mode)
	}
}

func (w *clusterFiles) template(name string, t *template.Template, m *agentPlan, mode os.FileMode) {
	var text strings.Builder
	if err := t.Execute(&text, m); err != nil && w.err == nil {
		w.err = cli.Failf("%w", err)
	}
	w.file(name, []byte(text.String()), mode)
}

// pair writes a certificate of one kind and its key.
func (w *clusterFiles) pair(cert, key, kind string, m *agentPlan) {
	l := tlsconfig.AgentLeaf(kind, w.datacenter, w.domain)
	l.Valid = w.valid
	if kind == "server" {
		l.Names = append(l.Names, m.Name+"."+l.CommonName)
	}
	if ip := net.ParseIP(m.Address); ip != nil {
		l.Addresses = append(l.Addresses, ip)
	}
	pair, err := tlsconfig.Issue(w.ca, l)
	if err != nil && w.err == nil {
		w.err = cli.Failf("%w", err)
	}
	w.file(cert, pair.Cert, publicMode)
	w.file(key, pair.Key, secretMode)
}

func (w *clusterFiles) agent(m *agentPlan) {
	kind := "client"
	if m.Server {
		kind = "server"
	}
	m.Key, m.RecoveryToken = w.gossipKey, uuid.NewString()
	w.directory(m.Name)
	w.file(m.Name+"/ca.pem", w.ca.Cert, publicMode)
	w.pair(m.Name+"/cert.pem", m.Name+"/key.pem", kind, m)
	w.template(m.Name+"/lictor.hcl", configuration, m, secretMode)
}

func (w *clusterFiles) commandLine() {
	w.directory("cli")
	w.file("cli/ca.pem", w.ca.Cert, publicMode)
	w.pair("cli/cli.pem", "cli/cli-key.pem", "cli", &agentPlan{})
	w.template("cli/cli.env", environment, &agentPlan{initOptions: w.initOptions}, publicMode)
}
