package main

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

	"lictor/agent/config"
	"lictor/internal/tlsconfig"
)

type initOptions struct {
	dir                string
	servers, clients   int
	datacenter, domain string
	addresses          list // of the servers
	days               int
	configDir, dataDir string // on the hosts
	beside             string // init directory of the primary datacenter
	first              first
}

// first holds the settings that a secondary datacenter takes from the primary.
type first struct {
	name      string
	servers   []string // addresses for retry_join_wan
	gossipKey string
	authority tlsconfig.Pair
}

func newInit(fs *flag.FlagSet, c *console) runFunc {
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
	fs.StringVar(&o.beside, "beside", "", "Generate a secondary datacenter from the primary's init `directory`, which must have the CA key in ca/. "+
		"Both share the domain, CA, gossip key and ACL tokens.")
	return func(_ context.Context, args []string) error {
		if err := noArguments(args); err != nil {
			return err
		}
		if o.beside != "" {
			if err := o.learn(); err != nil {
				return err
			}
		}
		if err := o.check(); err != nil {
			return err
		}
		return o.write(c)
	}
}

// learn loads the primary datacenter's settings and CA.
func (o *initOptions) learn() error {
	dir, err := filepath.Abs(o.beside)
	if err != nil {
		return failf("-beside: %w", err)
	}
	o.beside = dir
	file := filepath.Join(dir, "server-1", "lictor.hcl")
	loaded, err := config.Load(config.Options{Paths: []string{file}})
	if err != nil {
		return failf("-beside: %w", err)
	}
	c := loaded.Config
	switch {
	case c.Federate.Primary != c.Node.Datacenter:
		return failf("-beside: %s belongs to a secondary datacenter: use the directory of the primary, %s", file, c.Federate.Primary)
	case c.Gossip.EncryptKey == "":
		return failf("-beside: %s has no gossip key: set encrypt", file)
	case len(c.Join.RetryJoin) == 0 || slices.Contains(c.Join.RetryJoin, guess(0)):
		return failf("-beside: %s has no server addresses: set retry_join", file)
	case o.datacenter == c.Node.Datacenter:
		return failf("-dc is %q, the name of the primary datacenter: choose a different name", o.datacenter)
	}
	o.first = first{name: c.Node.Datacenter, gossipKey: c.Gossip.EncryptKey}
	for _, address := range c.Join.RetryJoin {
		if host, _, err := net.SplitHostPort(address); err == nil { // Strip the LAN port.
			address = host
		}
		if port := c.Network.Ports.SerfWAN; port != config.Default().Network.Ports.SerfWAN {
			address = net.JoinHostPort(address, strconv.Itoa(port))
		}
		o.first.servers = append(o.first.servers, address)
	}
	o.domain = strings.TrimSuffix(c.DNS.Domain, ".")
	if o.first.authority, err = readPair(filepath.Join(dir, "ca", "ca.pem"), filepath.Join(dir, "ca", "ca-key.pem")); err != nil {
		return failf("-beside: cannot load the CA to sign certificates: %w", err)
	}
	return nil
}

const mostClients = 1000

func (o *initOptions) check() error {
	switch {
	case o.servers < 1 || o.servers > 7 || o.servers%2 == 0:
		return failf("-servers is %d: it must be 1, 3, 5 or 7", o.servers)
	case o.clients < 0 || o.clients > mostClients:
		return failf("-clients is %d: it must be from 0 to %d", o.clients, mostClients)
	case len(o.addresses) > 0 && len(o.addresses) != o.servers:
		return failf("-address is given %d times for %d servers: give it once for each, or not at all", len(o.addresses), o.servers)
	case !filepath.IsAbs(o.configDir) || strings.ContainsAny(o.configDir, "\"\n$\\"):
		return failf("-config-dir is %q: it must be an absolute path", o.configDir)
	case !filepath.IsAbs(o.dataDir) || strings.ContainsAny(o.dataDir, "\"\n$\\"):
		return failf("-data-dir is %q: it must be an absolute path", o.dataDir)
	}
	for _, a := range o.addresses {
		if _, err := netip.ParseAddr(a); err != nil {
			return failf("-address is %q, which is not an IP address", a)
		}
	}
	if _, err := validDays(o.days); err != nil {
		return err
	}
	for _, r := range o.datacenter {
		if (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_' {
			return failf("-dc is %q: use only lower-case letters, digits, - and _", o.datacenter)
		}
	}
	return cmp.Or(fileDomain("-dc", o.datacenter), fileDomain("-domain", o.domain))
}

// planned is the template data for one agent.
type planned struct {
	*initOptions
	Name    string
	Server  bool
	Address string // "" if unknown
	Key     string // gossip key
}

// The templates call these methods.

func (m *planned) Dir() string        { return m.configDir }
func (m *planned) DataDir() string    { return m.dataDir }
func (m *planned) Datacenter() string { return m.datacenter }
func (m *planned) Domain() string     { return m.domain }
func (m *planned) Servers() int       { return m.servers }
func (m *planned) Primary() string    { return m.first.name }
func (m *planned) CA() string         { return filepath.Join(m.beside, "ca") }
func (m *planned) JoinWAN() string    { return quoted(m.first.servers) }
func (m *planned) Guessed() bool      { return len(m.addresses) == 0 }
func (m *planned) Join() string {
	addresses := m.addresses
	if len(addresses) == 0 {
		for i := range m.servers {
			addresses = append(addresses, guess(i))
		}
	}
	return quoted(addresses)
}

// guess returns a placeholder for an unknown server address.
func guess(i int) string { return fmt.Sprintf("server-%d.example.com", i+1) }

// quoted formats the elements of an HCL list.
func quoted(all []string) string {
	var quoted []string
	for _, s := range all {
		quoted = append(quoted, strconv.Quote(s))
	}
	return strings.Join(quoted, ", ")
}

var configuration = template.Must(template.New("lictor.hcl").Parse(`# Written by lictor init. Traffic is encrypted and verified, and ACLs deny by default.
node_name  = "{{.Name}}"
datacenter = "{{.Datacenter}}"
domain     = "{{.Domain}}"
data_dir   = "{{.DataDir}}"
server     = {{.Server}}
{{if .Server}}bootstrap_expect = {{.Servers}}
{{end}}{{if .Address}}bind_addr = "{{.Address}}"
{{end}}{{if .Guessed}}# Replace these placeholders with the names or addresses of all servers.
{{end}}retry_join = [{{.Join}}]
{{if .Primary}}
# Tokens, policies and config entries are replicated from {{.Primary}} over the WAN.
primary_datacenter = "{{.Primary}}"{{if .Server}}
retry_join_wan     = [{{.JoinWAN}}]{{end}}
{{end}}
encrypt                 = "{{.Key}}"
encrypt_verify_incoming = true
encrypt_verify_outgoing = true

# The API listens only on loopback, with HTTPS. Change client_addr to allow remote clients.
client_addr = "127.0.0.1"
ports {
  http     = -1
  https    = 8501
  grpc     = -1
  grpc_tls = -1
}

tls {
  defaults {
    ca_file         = "{{.Dir}}/ca.pem"
    cert_file       = "{{.Dir}}/cert.pem"
    key_file        = "{{.Dir}}/key.pem"
    verify_incoming = true
    verify_outgoing = true
    tls_min_version = "TLSv1_2"
  }
  internal_rpc {
    verify_server_hostname = true
  }
}

acl {
  enabled                  = true
  default_policy           = "deny"
  enable_token_persistence = true
{{if and .Primary .Server}}  enable_token_replication = true
{{end}}}
`))

var environment = template.Must(template.New("cli.env").Parse(`# CLI settings for a cluster host. Load them with: . {{.Dir}}/cli.env
export CONSUL_HTTP_ADDR=https://127.0.0.1:8501
export CONSUL_CACERT={{.Dir}}/ca.pem
export CONSUL_CLIENT_CERT={{.Dir}}/cli.pem
export CONSUL_CLIENT_KEY={{.Dir}}/cli-key.pem
`))

var nextSteps = template.Must(template.New("NEXT-STEPS.txt").Parse(`How to start this cluster

1. Move {{.CA}}/ca-key.pem to secure storage, off the agent hosts. Anyone with this key can impersonate a server.
   You need it only to issue more certificates.
{{if .Guessed}}
2. Set retry_join in each lictor.hcl to the real server addresses.
{{else}}
2. The server addresses are already set in retry_join.
{{end}}
3. Copy each directory (server-1 and so on) to its host, as {{.Dir}}, owned by the user that runs the agent. Preserve the file
   modes: only the owner may read the keys and lictor.hcl. Never use one directory for two hosts.
   Copy cli/ to {{.Dir}} on the hosts you administer the cluster from.

4. Start the agents, servers first, in any order:

     lictor agent -config-dir {{.Dir}}/lictor.hcl

   The servers elect a leader when all {{.Servers}} have joined.

{{if .Primary}}5. The servers of both datacenters must reach each other on ports 8300 (TCP) and 8302 (TCP and UDP). If only 8300 is open, add
   gossip_wan { transport = "tls" } to lictor.hcl on every server and restart them.
   ACLs are replicated from {{.Primary}}. Create one replication token there for all secondary datacenters:

     lictor acl policy create -name=replication \
       -rules='acl = "write" operator = "write" service_prefix "" { policy = "read" intentions = "read" }'
     lictor acl token create -description=replication -policy-name=replication

   Set it on each server here. Until then they resolve tokens in {{.Primary}}, so use a management token from there:

     . {{.Dir}}/cli.env
     export CONSUL_HTTP_TOKEN=...
     lictor acl set-agent-token replication ...the SecretID that was printed
{{else}}5. Bootstrap ACLs once, on any server. This creates a management token: protect it like the CA key.

     . {{.Dir}}/cli.env
     lictor acl bootstrap
     export CONSUL_HTTP_TOKEN=...the SecretID that was printed
{{end}}
6. Give each agent its own token for registering its node. For server-1:

     lictor acl token create -description server-1 -node-identity server-1:{{.Datacenter}}
     lictor acl set-agent-token agent ...its SecretID

   Run the second command on that agent's host. The token is persisted in the data directory.

7. Check for insecure settings:

     lictor check-security

Later:
- Add an agent: lictor tls cert create -client -dc={{.Datacenter}} -domain={{.Domain}} -ca={{.CA}}/ca.pem -key={{.CA}}/ca-key.pem
- Replace cert.pem and key.pem before the certificate expires. Agents reload them automatically within seconds.
- Rotate the gossip key: lictor keygen, then lictor keyring -install, -use and -remove. Agents persist the keyring;
  also update encrypt in lictor.hcl for new agents.
- Browsers have no client certificate. To use the web UI, set tls { https { verify_incoming = false } } and
  ui_config { enabled = true } on one agent; ACL tokens are still required.
`))

// write writes all files into a directory that does not exist yet.
func (o *initOptions) write(c *console) error {
	if err := missing(o.dir); err != nil {
		return err
	}
	valid, err := validDays(o.days)
	if err != nil {
		return err
	}
	w := &clusterFiles{initOptions: o, authority: o.first.authority, valid: valid, gossipKey: o.first.gossipKey}
	w.directory("")
	if o.beside == "" {
		if err := w.begin(); err != nil {
			return err
		}
	}
	for i := range o.servers {
		m := &planned{initOptions: o, Name: fmt.Sprintf("server-%d", i+1), Server: true}
		if len(o.addresses) > 0 {
			m.Address = o.addresses[i]
		}
		w.agent(m)
	}
	for i := range o.clients {
		w.agent(&planned{initOptions: o, Name: fmt.Sprintf("client-%d", i+1)})
	}
	w.commandLine()
	w.template("NEXT-STEPS.txt", nextSteps, &planned{initOptions: o}, openMode)
	if w.err != nil {
		return w.err
	}
	made := "a CA, a gossip key, and "
	if o.beside != "" {
		made = ""
	}
	c.printf("==> Wrote %sfiles for %d servers and %d clients to %s\n", made, o.servers, o.clients, o.dir)
	c.printf("==> See %s for the next steps\n", filepath.Join(o.dir, "NEXT-STEPS.txt"))
	return nil
}

// clusterFiles writes the generated files and stops at the first error.
type clusterFiles struct {
	*initOptions
	authority tlsconfig.Pair
	valid     time.Duration // certificate lifetime
	gossipKey string
	err       error
}

// begin generates the CA and gossip key, which secondary datacenters share.
func (w *clusterFiles) begin() error {
	authority, err := tlsconfig.NewAuthority(tlsconfig.AuthorityOptions{Valid: 3650 * day})
	if err != nil {
		return failf("%w", err)
	}
	secret := make([]byte, 32)
	rand.Read(secret)
	w.authority, w.gossipKey = authority, base64.StdEncoding.EncodeToString(secret)
	w.directory("ca")
	w.file("ca/ca.pem", authority.Cert, openMode)
	w.file("ca/ca-key.pem", authority.Key, secretMode)
	return nil
}

func (w *clusterFiles) directory(name string) {
	if w.err == nil {
		if err := os.Mkdir(filepath.Join(w.dir, name), 0o700); err != nil {
			w.err = failf("%w", err)
		}
	}
}

func (w *clusterFiles) file(name string, content []byte, mode os.FileMode) {
	if w.err == nil {
		w.err = writeNew(filepath.Join(w.dir, name), content, mode)
	}
}

func (w *clusterFiles) template(name string, t *template.Template, m *planned, mode os.FileMode) {
	var text strings.Builder
	if err := t.Execute(&text, m); err != nil && w.err == nil {
		w.err = failf("%w", err)
	}
	w.file(name, []byte(text.String()), mode)
}

// pair writes a certificate of one kind and its key.
func (w *clusterFiles) pair(cert, key, kind string, m *planned) {
	l := tlsconfig.AgentLeaf(kind, w.datacenter, w.domain)
	l.Valid = w.valid
	if kind == "server" {
		l.Names = append(l.Names, m.Name+"."+l.CommonName)
	}
	if ip := net.ParseIP(m.Address); ip != nil {
		l.Addresses = append(l.Addresses, ip)
	}
	pair, err := tlsconfig.Issue(w.authority, l)
	if err != nil && w.err == nil {
		w.err = failf("%w", err)
	}
	w.file(cert, pair.Cert, openMode)
	w.file(key, pair.Key, secretMode)
}

func (w *clusterFiles) agent(m *planned) {
	kind := "client"
	if m.Server {
		kind = "server"
	}
	m.Key = w.gossipKey
	w.directory(m.Name)
	w.file(m.Name+"/ca.pem", w.authority.Cert, openMode)
	w.pair(m.Name+"/cert.pem", m.Name+"/key.pem", kind, m)
	w.template(m.Name+"/lictor.hcl", configuration, m, secretMode)
}

func (w *clusterFiles) commandLine() {
	w.directory("cli")
	w.file("cli/ca.pem", w.authority.Cert, openMode)
	w.pair("cli/cli.pem", "cli/cli-key.pem", "cli", &planned{})
	w.template("cli/cli.env", environment, &planned{initOptions: w.initOptions}, openMode)
}
