package initialize

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
)

type addOptions struct {
	dirFlags
	server, client bool
	name, address  string
	days           int
}

// NewAdd implements "lictor init add".
func NewAdd(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var o addOptions
	o.declareWithPrimary(fs)
	fs.BoolVar(&o.server, "server", false, "Add a server.")
	fs.BoolVar(&o.client, "client", false, "Add a client agent.")
	fs.StringVar(&o.address, "address", "", "The host's IP `address`, reachable by the other agents.")
	fs.StringVar(&o.name, "name", "", "The node `name`. Default: server-N or client-N, with a number that has not been used.")
	daysFlag(fs, &o.days)
	force := forceFlag(fs)
	return func(ctx context.Context, args []string) error {
		var held locks
		defer held.release()
		cl, err := held.load(ctx, c, o.dirFlags, args)
		if err != nil {
			return err
		}
		if err := cl.requireCurrent(ctx, c, *force, (*liveCluster).checkGossipKey); err != nil {
			return err
		}
		a, err := o.agent(cl)
		if err != nil {
			return err
		}
		if err := cl.add(c, a, o.days); err != nil {
			return err
		}
		c.Printf("==> Wrote the files for %s (%s) to %s\n", a.Name, a.Address, cl.path(a.dir))
		c.Printf("==> Run lictor init tokens, then copy the files to the host and start the agent\n")
		return nil
	}
}

// agent returns the agent that the flags describe.
func (o *addOptions) agent(cl *cluster) (agent, error) {
	if o.server == o.client || o.address == "" {
		return agent{}, cli.Failf("Give -address, and either -server or -client")
	}
	a := newAgent(cmp.Or(o.name, cl.unusedName(o.server)), o.server)
	var err error
	if a.Address, err = hostAddress(o.address); err != nil {
		return a, err
	}
	reserved := []string{currentCA, nextCA, previousCA, "cli", "prometheus", removedDir, dnsToken, metricsToken, uiToken, replicationToken}
	if !regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`).MatchString(a.Name) || slices.Contains(reserved, a.Name) {
		return a, cli.Failf("-name is %q: use up to 63 lower-case letters, digits and dashes, and none of %s", a.Name, strings.Join(reserved, ", "))
	}
	for _, taken := range []string{a.Name, a.Address} {
		if other, err := cl.find(taken); err == nil {
			return a, cli.Failf("%s is in use by the agent in %s. To replace that agent, first run lictor init remove", taken, cl.path(other.dir))
		}
	}
	return a, nil
}

// unusedName returns a name with a higher number than any present or removed agent has. The cluster may still remember a
// removed agent, and would refuse another node with its name.
func (cl *cluster) unusedName(server bool) string {
	prefix := "client-"
	if server {
		prefix = "server-"
	}
	highest := 0
	for _, dir := range []string{cl.dir, cl.path(removedDir)} {
		entries, _ := os.ReadDir(dir) // there may be no removed agents
		for _, e := range entries {
			name, _, _ := strings.Cut(e.Name(), ".")
			if number, ok := strings.CutPrefix(name, prefix); ok {
				n, _ := strconv.Atoi(number)
				highest = max(highest, n)
			}
		}
	}
	return prefix + strconv.Itoa(highest+1)
}

// add writes a new agent's directory, and updates the files that list agents.
func (cl *cluster) add(c *cli.Console, a agent, days int) error {
	if cl.Guessed() {
		return cli.Failf("%s has no server addresses: set retry_join", cl.path(cl.agents[0].dir, configFile))
	}
	records, err := cl.readTokens()
	if err != nil {
		return err
	}
	if records[a.Name] != nil {
		return cli.Failf("An earlier agent named %s still has a token. Run lictor init tokens to delete it, or choose another -name", a.Name)
	}
	w, err := cl.issuer(days)
	if err != nil {
		return err
	}
	if cl.Expect == 1 {
		cl.Expect = 0 // the new server would start a cluster of its own
	}
	inherited := &inheritance{writer: w, added: a}
	err = createDirectory(cl.path(a.dir), func(staging string) error {
		w.agent(staging, a)
		inherited.staging = staging
		inherited.run()
		return w.err
	})
	if err != nil {
		return err
	}
	for _, subject := range inherited.copied {
		c.Warnf("==> Copied %s\n", subject)
	}
	for _, subject := range inherited.omitted {
		c.Warnf("Warning: did not copy %s, which may be specific to a host. Check whether %s needs the same\n", subject, a.Name)
	}
	if err := cl.setAgents(c, append(slices.Clone(cl.agents), inherited.added)); err != nil || len(records) == 0 {
		return err
	}
	_, err = cl.updateTokens(nil)
	return err
}

// setAgents updates the Prometheus targets, and each retry_join that lists exactly the previous servers.
func (cl *cluster) setAgents(c *cli.Console, agents []agent) error {
	before := slices.Sorted(slices.Values(cl.serverAddresses()))
	cl.agents = agents
	cl.sortAgents()
	w := &writer{cluster: cl}
	w.targets()
	changed := w.setWhere("retry_join", hclList(cl.serverAddresses()), func(s settings) bool {
		return len(before) > 0 && slices.Equal(slices.Sorted(slices.Values(s.list("retry_join"))), before)
	})
	if w.err == nil && len(changed) > 0 {
		c.Warnf("==> Updated retry_join. Copy the files of these agents to their hosts before they restart: %s\n", strings.Join(changed, ", "))
	}
	return w.err
}

// NewRemove implements "lictor init remove".
func NewRemove(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var d dirFlags
	d.declare(fs)
	force := forceFlag(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("Expected one AGENT argument, got %d", len(args))
		}
		var held locks
		defer held.release()
		cl, err := held.load(ctx, c, d, nil)
		if err != nil {
			return err
		}
		if err := cl.requireCurrent(ctx, c, *force); err != nil {
			return err
		}
		a, err := cl.find(args[0])
		if err != nil {
			return err
		}
		moved, err := cl.remove(c, a)
		if err != nil {
			return err
		}
		c.Printf("==> Moved the files of %s to %s\n", a.Name, moved)
		c.Printf("==> Once the agent has stopped, run lictor init tokens to delete its token\n")
		return nil
	}
}

// remove drops an agent, and returns where its files are now. It moves them last, so that it can be repeated after an error.
func (cl *cluster) remove(c *cli.Console, a agent) (string, error) {
	others := slices.DeleteFunc(slices.Clone(cl.agents), func(other agent) bool { return other == a })
	if len(others) == 0 || !others[0].Server {
		return "", cli.Failf("%s is the last server: add another one first", a.Name)
	}
	records, err := cl.readTokens()
	if err != nil {
		return "", err
	}
	if err := cl.setAgents(c, others); err != nil {
		return "", err
	}
	if r := records[a.Name]; r != nil {
		r.Removed = true
		if err := cl.saveTokens(records); err != nil {
			return "", err
		}
	}
	return cl.retire(a.dir)
}

const removedDir = "removed"

// retire moves a subdirectory into removedDir, and returns its new path.
func (cl *cluster) retire(name string) (string, error) {
	if err := os.MkdirAll(cl.path(removedDir), 0o700); err != nil {
		return "", cli.Failf("%w", err)
	}
	to := cl.path(removedDir, name)
	for n := 2; exists(to); n++ {
		to = cl.path(removedDir, fmt.Sprintf("%s.%d", name, n))
	}
	return to, rename(cl.path(name), to)
}

// NewHosts implements "lictor init hosts".
func NewHosts(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.FormatFlag(fs)
	var d dirFlags
	d.declare(fs)
	servers := fs.Bool("server", false, "List the servers.")
	clients := fs.Bool("client", false, "List the client agents.")
	return func(_ context.Context, args []string) error {
		if err := report.CheckFormat(); err != nil {
			return err
		}
		cl, err := d.load(args)
		if err != nil {
			return err
		}
		var lines strings.Builder
		listed := []agent{}
		for _, a := range cl.agents {
			if *servers != *clients && a.Server != *servers {
				continue
			}
			if a.Address == "" {
				return cli.Failf("The address of %s is unknown: set bind_addr in %s", a.Name, cl.path(a.dir, configFile))
			}
			lines.WriteString(a.Address + "\n")
			listed = append(listed, a)
		}
		return report.Print(listed, func() { c.Printf("%s", lines.String()) })
	}
}

// NewEnv implements "lictor init env".
func NewEnv(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var d dirFlags
	d.declareWithPrimary(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := d.load(args[min(1, len(args)):])
		if err != nil {
			return err
		}
		a := cl.agents[0]
		if len(args) > 0 {
			if a, err = cl.find(args[0]); err != nil {
				return err
			}
		} else if p, err := cl.primary(); err == nil && cl.Production && exists(p.path(managementFile)) {
			if server, err := cl.firstResponding(ctx, c); err == nil {
				a = server
			}
		}
		return cl.printEnvironment(c, a)
	}
}

// printEnvironment prints no secret: the shell reads the token from its file.
func (cl *cluster) printEnvironment(c *cli.Console, a agent) error {
	p, err := cl.primary()
	if err != nil {
		return err
	}
	cliDir, dirErr := filepath.Abs(cl.path("cli"))
	token, tokenErr := filepath.Abs(p.path(managementFile))
	if err := cmp.Or(dirErr, tokenErr); err != nil {
		return cli.Failf("%w", err)
	}
	export := func(name, value string) { c.Printf("export %s=%s\n", name, cli.ShellQuote(value)) }
	export("CONSUL_HTTP_ADDR", "https://"+cl.endpoint(a))
	export("CONSUL_CACERT", filepath.Join(cliDir, "ca.pem"))
	if !cl.Production {
		export("CONSUL_CLIENT_CERT", filepath.Join(cliDir, "cli.pem"))
		export("CONSUL_CLIENT_KEY", filepath.Join(cliDir, "cli-key.pem"))
	}
	if !exists(token) {
		c.Warnf("Warning: %s does not exist, so no token is set. lictor init tokens creates it\n", token)
		return nil
	}
	// An editor may have added a byte order mark or CRLF, or saved the UUID in UTF-16.
	c.Printf("export CONSUL_HTTP_TOKEN=\"$(LC_ALL=C tr -cd '[:graph:]' < %s)\"\nunset CONSUL_HTTP_TOKEN_FILE\n", cli.ShellQuote(token))
	return nil
}
