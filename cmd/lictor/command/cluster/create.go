package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
	"lictor/internal/enrollment"
	"lictor/internal/schema"
)

type createCommand struct {
	*host
	names     nameFlags
	lifetime  time.Duration
	outputDir string
	snapshot  string
	source    *enrollment.Cluster // the CA and the federation, from the snapshot or the primary datacenter; nil for a new CA

	tokenFile string
	token     enrollment.JoinToken
	primary   []string // addresses
}

// nameFlags add DNS names to a new CA.
type nameFlags struct{ servers, domains cli.List }

func (n *nameFlags) declare(fs *flag.FlagSet) {
	fs.Var(&n.servers, "dns-name", "Add a DNS `name` to every server's certificate. May be repeated.")
	fs.Var(&n.domains, "dns-domain", "Let the CA sign host names in this `domain`, if their join token allows them. May be repeated.")
}

const lifetimeHelp = "The `duration` for which an agent's certificate is valid. Default: 720h."

// NewCreate implements "lictor cluster create".
func NewCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cmd := &createCommand{host: newHost(fs, c)}
	cmd.names.declare(fs)
	fs.StringVar(&cmd.requested.Datacenter, "datacenter", "", "The datacenter's `name`. Default: the configured one, or dc1.")
	fs.StringVar(&cmd.requested.Domain, "domain", "", "The cluster's DNS `domain`. Default: the configured one, or consul.")
	fs.DurationVar(&cmd.lifetime, "cert-lifetime", 0, lifetimeHelp)
	fs.StringVar(&cmd.outputDir, "output-dir", ".", "The `directory` for the tokens and the CA certificate. No file is overwritten.")
	fs.StringVar(&cmd.snapshot, "from-snapshot", "", "Rebuild a lost cluster from this snapshot `file`, with its CA, hosts and data.")
	fs.StringVar(&cmd.tokenFile, "token-file", "", "Create a secondary datacenter with the token in this `file`, from lictor cluster datacenter token. "+
		"ADDRESS is a server of the primary.")
	return func(ctx context.Context, args []string) error {
		if err := cmd.readSnapshot(); err != nil {
			return err
		}
		if err := cmd.readToken(args); err != nil {
			return err
		}
		r := &cmd.requested
		r.Server, r.Datacenter, r.Domain = new(true), strings.ToLower(r.Datacenter), strings.ToLower(strings.Trim(r.Domain, "."))
		err := cmd.load(cmd.configDir)
		if err == nil {
			err = cmd.update(func(state *enroll.Host) error { return cmd.prepare(ctx, state) })
		}
		if err != nil {
			return hostError("creating the cluster", err)
		}
		return cmd.start(ctx)
	}
}

// readSnapshot takes the CA and the cluster's settings from -from-snapshot, if that is set.
func (cmd *createCommand) readSnapshot() error {
	if cmd.snapshot == "" {
		return nil
	}
	if cmd.requested.Datacenter != "" || cmd.requested.Domain != "" || cmd.hasCertificateFlags() {
		return cli.Failf("-from-snapshot cannot be combined with -datacenter, -domain, -dns-name, -dns-domain or -cert-lifetime: the snapshot sets them")
	}
	file, err := os.Open(cmd.snapshot)
	if err != nil {
		return cli.Failf("Error opening snapshot file: %w", err)
	}
	defer file.Close()
	if cmd.source, err = schema.ReadCluster(file); err != nil {
		return cli.Failf("Error reading %s: %w", cmd.snapshot, err)
	}
	cmd.requested.Datacenter, cmd.requested.Domain = cmd.source.Authority.Settings.Datacenter, cmd.source.Authority.Settings.Domain
	return nil
}

func (cmd *createCommand) hasCertificateFlags() bool {
	return cmd.lifetime != 0 || len(cmd.names.servers)+len(cmd.names.domains) > 0
}

// prepare saves a founding record, or continues with that of an earlier run.
func (cmd *createCommand) prepare(ctx context.Context, state *enroll.Host) error {
	switch pending := state.Founding(); {
	case cmd.tokenFile != "" && state.Enrolled() && !state.CreatedWith(cmd.token):
		return fmt.Errorf("%s already belongs to a cluster: use an empty data directory. A former member returns with lictor cluster datacenter join",
			cmd.config.DataDir())
	case pending != nil && pending.Rebuild == (cmd.snapshot != ""):
		if err := cmd.checkPending(state, pending); err != nil {
			return err
		}
		cmd.console.Printf("==> Continuing with the cluster that an earlier run prepared in %s\n", cmd.config.DataDir())
		return cmd.writeOutputs(pending)
	case pending == nil && !state.Enrolled():
		return cmd.enrollFirst(func(state *enroll.Host) error { return cmd.found(ctx, state) })
	case cmd.snapshot != "":
		return fmt.Errorf("%s already belongs to a cluster, so nothing was restored. Use lictor snapshot restore, or an empty data directory",
			cmd.config.DataDir())
	}
	cmd.console.Printf("==> This host already belongs to a cluster. Its CA, certificate settings and tokens are unchanged\n")
	return nil
}

// checkPending fails if continuing with an earlier run's record would ignore a flag.
func (cmd *createCommand) checkPending(state *enroll.Host, pending *enrollment.Founding) error {
	const differs = "an earlier run prepared %s with %s: repeat that command, or stop the agent, and erase that directory and the run's output files"
	if pending.Rebuild {
		if same, err := hasSnapshot(state, cmd.snapshot); same || err != nil {
			return err
		}
		return fmt.Errorf(differs, cmd.config.DataDir(), "another snapshot")
	}
	s := pending.Authority.Settings
	if cmp.Or(cmd.lifetime, s.Lifetime) != s.Lifetime || addsName(cmd.names.servers, s.ServerNames) || addsName(cmd.names.domains, s.Domains) {
		return fmt.Errorf(differs, cmd.config.DataDir(), "other certificate settings")
	}
	return nil
}

func addsName(requested, saved []string) bool {
	return slices.ContainsFunc(requested, func(name string) bool { return !slices.Contains(saved, strings.ToLower(strings.TrimSuffix(name, "."))) })
}

// hasSnapshot reports whether the pending rebuild will restore the content of this file.
func hasSnapshot(state *enroll.Host, path string) (bool, error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	requested, saved := sha256.New(), sha256.New()
	if _, err := io.Copy(requested, file); err != nil {
		return false, err
	}
	err = state.ReadSnapshot(func(r io.Reader) error {
		_, err := io.Copy(saved, r)
		return err
	})
	return bytes.Equal(requested.Sum(nil), saved.Sum(nil)), err
}

func (cmd *createCommand) found(ctx context.Context, state *enroll.Host) error {
	if err := cmd.joinFederation(ctx, state); err != nil {
		return err
	}
	founding, err := cmd.newFounding()
	if err != nil {
		return err
	}
	if err := cmd.checkOutputs(founding); err != nil {
		return err
	}
	if founding.Rebuild {
		err = cmd.rebuild(state, founding)
	} else {
		err = state.Found(founding)
	}
	if err != nil {
		return err
	}
	if !founding.Rebuild && exists(cmd.settingsPath()) {
		cmd.console.Warnf("Warning: this host was enrolled before, and now has a new, separate cluster. "+
			"To return to the former one, stop the agent, erase %s and run lictor cluster join.\n", cmd.config.DataDir())
	}
	return cmd.writeOutputs(founding)
}

func (cmd *createCommand) newFounding() (founding *enrollment.Founding, err error) {
	id, source := cmd.config.Identity(), cmd.source
	if source == nil {
		authority, err := enrollment.NewAuthority(enrollment.Settings{
			Datacenter: id.Datacenter, Domain: id.Domain, Lifetime: cmd.lifetime, ServerNames: cmd.names.servers, Domains: cmd.names.domains,
		})
		if err != nil {
			return nil, err
		}
		source = &enrollment.Cluster{Authority: *authority}
	}
	if founding, err = enrollment.NewFounding(&source.Authority, id.Node); err == nil {
		founding.Rebuild, founding.Federation = cmd.snapshot != "", source.Federation
	}
	return founding, err
}

func (cmd *createCommand) rebuild(state *enroll.Host, founding *enrollment.Founding) error {
	file, err := os.Open(cmd.snapshot)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := state.Rebuild(founding, file); err != nil {
		return err
	}
	cmd.console.Warnf("Warning: hosts that were removed and tokens that were revoked after the snapshot are valid again. Remove and revoke them again.\n")
	if founding.Federation != nil && !founding.IsSecondary() {
		cmd.console.Warnf("Warning: this cluster will join its federation as the primary. Repeat any later retirement and WAN key rotation.\n")
	}
	return nil
}

// An output is a file that create writes for the operator.
type output struct {
	name, content string
	mode          os.FileMode
}

func outputs(f *enrollment.Founding) []output {
	files := []output{
		{"management.token", f.ManagementToken + "\n", 0o600},
		{"server.token", f.ServerToken + "\n", 0o600},
		{"client.token", f.ClientToken + "\n", 0o600},
		{"ca.pem", strings.Join(f.Authority.Roots(), ""), 0o644},
	}
	if !f.HasUIToken() {
		return files
	}
	return slices.Insert(files, 1, output{"ui.token", f.UIToken + "\n", 0o600})
}

// checkOutputs protects existing files, which may have the only copy of another cluster's management token.
func (cmd *createCommand) checkOutputs(f *enrollment.Founding) error {
	for _, o := range outputs(f) {
		path := filepath.Join(cmd.outputDir, o.name)
		if present, _ := os.ReadFile(path); exists(path) && string(present) != o.content {
			return fmt.Errorf("%s already exists: move it, or choose another -output-dir", path)
		}
	}
	return sudoUser(cmd.console).createDir(filepath.Clean(cmd.outputDir))
}

func (cmd *createCommand) writeOutputs(f *enrollment.Founding) error {
	if err := cmd.checkOutputs(f); err != nil {
		return err
	}
	var paths []string
	for _, o := range outputs(f) {
		path := filepath.Join(cmd.outputDir, o.name)
		if err := sudoUser(cmd.console).replace(path, []byte(o.content), o.mode); err != nil {
			return err
		}
		if o.mode == 0o600 {
			cmd.console.WarnIfExposed(path)
		}
		paths = append(paths, path)
	}
	cmd.console.Printf("==> Wrote %s\n", strings.Join(paths, ", "))
	if f.IsSecondary() {
		cmd.console.Printf("==> %s is a secondary of %s. This management token works only here, and the primary's works everywhere\n",
			cmd.config.Node.Datacenter, f.Federation.Primary())
	}
	if cmd.config.Network.Endpoints.Advertise.IsLoopback() && cmd.settings.Bind == "" {
		cmd.console.Printf("==> Other hosts cannot join a server on loopback. Repeat this command with -bind, which IPv6 always needs, and restart the agent\n")
		return nil
	}
	address := strings.TrimSuffix(cmd.config.Network.Endpoints.RPCAdvertise.String(), fmt.Sprint(":", config.Default().Network.Ports.Server))
	cmd.console.Printf("==> Add hosts with: lictor cluster join -token-file=FILE %s. The servers' join token expires in %.0f hours\n",
		address, enrollment.DefaultServerTokenTTL.Hours())
	return nil
}
