package setup

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/client"
	"lictor/internal/textfile"
)

// A rotation replaces a secret that all datacenters share.
type rotation struct {
	connectionFlags
	dirs        dirFlags
	secondaries cli.List
	force       bool
	clusters    []*cluster // the primary first
}

func newRotation(fs *flag.FlagSet, c *cli.Console) *rotation {
	r := new(rotation)
	r.dirs.declare(fs)
	r.declare(fs, c)
	fs.Var(&r.secondaries, "secondary", "The cluster `directory` of a secondary datacenter. Repeat once for each.")
	fs.BoolVar(&r.force, "force", false, "Skip the checks of the running cluster. An agent that misses the rotation is cut off.")
	return r
}

func (r *rotation) load(args []string) error {
	primary, err := r.dirs.load(args)
	if err != nil {
		return err
	}
	if primary.Primary != "" {
		return cli.Failf("%s belongs to a secondary datacenter: give it with -secondary, and the directory of %s with -dir", primary.dir, primary.Primary)
	}
	r.clusters = []*cluster{primary}
	for _, dir := range r.secondaries {
		cl, err := (&dirFlags{dir: dir, beside: primary.dir}).load(nil)
		if err != nil {
			return err
		}
		if _, err := cl.primary(); err != nil {
			return err
		}
		r.clusters = append(r.clusters, cl)
	}
	return nil
}

func (r *rotation) connectTo(ctx context.Context, cl *cluster) (*client.Client, error) {
	token, err := r.token(r.clusters[0])
	if err != nil {
		return nil, err
	}
	return r.connect(ctx, cl, token)
}

// checkMembers checks that each datacenter's directory was given, and passes its members to check.
func (r *rotation) checkMembers(ctx context.Context, check func(*cluster, client.Member) error) error {
	for _, cl := range r.clusters {
		if !cl.Production && cl.Primary != "" {
			return cli.Failf("Cannot check the agents of %s: without -production, they listen only on loopback", cl.dir)
		}
		api, err := r.connectTo(ctx, cl)
		if err != nil {
			return err
		}
		var datacenters []string
		if err := api.Get(ctx, "/v1/catalog/datacenters", nil, &datacenters); err != nil {
			return cli.Failf("Error listing datacenters: %w", err)
		}
		for _, dc := range datacenters {
			if !slices.ContainsFunc(r.clusters, func(cl *cluster) bool { return cl.Datacenter == dc }) {
				return cli.Failf("The datacenter %s shares the CA and the gossip key: give its directory with -secondary", dc)
			}
		}
		present, err := members(ctx, api)
		for i := 0; err == nil && i < len(present); i++ {
			err = check(cl, present[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unlessForced runs a check of the running cluster.
func (r *rotation) unlessForced(check func() error) error {
	if r.force {
		return nil
	}
	if err := check(); err != nil {
		return cli.Failf("%w\nNothing was changed. -force skips this check.", err)
	}
	return nil
}

// NewRotateCA implements "lictor init rotate-ca".
func NewRotateCA(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := &caRotation{rotation: newRotation(fs, c)}
	daysFlag(fs, &r.days)
	return func(ctx context.Context, args []string) error {
		steps := map[string]struct {
			run        func(context.Context, *cluster) error
			done, next string
		}{
			"trust":  {r.trust, "Created a new CA. The files in %s trust both CAs", "rotate-ca switch"},
			"switch": {r.promote, "Issued all certificates from the new CA. The files in %s still trust both CAs", "rotate-ca finish"},
			"finish": {r.finish, "The files in %s trust only the new CA", "status"},
		}
		if len(args) != 1 || steps[args[0]].run == nil {
			return cli.Usagef("Expected one argument: trust, switch or finish")
		}
		if _, err := validDays(r.days); err != nil {
			return err
		}
		if err := r.load(nil); err != nil {
			return err
		}
		step := steps[args[0]]
		if err := step.run(ctx, r.clusters[0]); err != nil {
			return err
		}
		// Every step issues new certificates, so that the certificate which an agent serves proves that it has the step's files.
		for _, cl := range r.clusters {
			if err := cl.renew(r.days); err != nil {
				return cli.Failf("%w\nThe step is incomplete. Run it again before you copy any files.", err)
			}
		}
		c.Printf("==> %s\n", fmt.Sprintf(step.done, r.clusters[0].dir))
		c.Printf("==> Copy the files to the hosts, then run lictor init %s\n", step.next)
		return nil
	}
}

// A caRotation's steps move the CAs' directories, which record its progress. Each step can be repeated.
type caRotation struct {
	*rotation
	days int
}

func (r *caRotation) trust(_ context.Context, p *cluster) error {
	if exists(p.path(previousCA)) {
		return cli.Failf("A rotation is past this step: complete it with lictor init rotate-ca finish")
	}
	if _, err := p.issuer(r.days); err != nil || exists(p.path(nextCA)) {
		return err
	}
	_, err := p.createCA(nextCA)
	return err
}

func (r *caRotation) promote(ctx context.Context, p *cluster) error {
	if !exists(p.path(previousCA)) {
		if !exists(p.path(nextCA)) {
			return cli.Failf("There is no new CA: first run lictor init rotate-ca trust")
		}
		if _, err := readPair(p.path(nextCA, "ca.pem"), p.path(nextCA, "ca-key.pem")); err != nil {
			return err
		}
		if err := r.checkPreviousStep(ctx, p, "trust"); err != nil {
			return err
		}
		if err := rename(p.path(currentCA), p.path(previousCA)); err != nil {
			return err
		}
	}
	if !exists(p.path(nextCA)) {
		return nil
	}
	return rename(p.path(nextCA), p.path(currentCA))
}

func (r *caRotation) finish(ctx context.Context, p *cluster) error {
	if exists(p.path(nextCA)) {
		return cli.Failf("The new CA is not in use yet: first run lictor init rotate-ca switch")
	}
	if !exists(p.path(previousCA)) {
		if !exists(p.path(removedDir, previousCA)) {
			return cli.Failf("No rotation is in progress: start one with lictor init rotate-ca trust")
		}
		return nil
	}
	if _, err := p.issuer(r.days); err != nil {
		return err
	}
	if err := r.checkPreviousStep(ctx, p, "switch"); err != nil {
		return err
	}
	_, err := p.retire(previousCA)
	return err
}

// checkPreviousStep checks that a step wrote every agent's files, that the agents have loaded them, and that there are no
// other agents.
func (r *caRotation) checkPreviousStep(ctx context.Context, p *cluster, step string) error {
	trusted, err := p.trustedCAs()
	if err != nil {
		return err
	}
	for _, cl := range r.clusters {
		for _, a := range cl.agents {
			// The current CA comes first, so the content differs in each step.
			if text, _ := textfile.Read(cl.path(a.dir, "ca.pem")); !bytes.Equal(text, trusted) {
				return cli.Failf("%s is not up to date: run lictor init rotate-ca %s again", cl.path(a.dir, "ca.pem"), step)
			}
		}
	}
	return r.unlessForced(func() error {
		for _, cl := range r.clusters {
			if _, err := cl.awaitCertificates(ctx, r.wait); err != nil {
				return err
			}
		}
		return r.checkMembers(ctx, func(cl *cluster, m client.Member) error {
			if _, err := cl.find(m.Name); err != nil {
				return cli.Failf("The member %q of %s has no directory in %s, so it would miss the new CA", m.Name, cl.Datacenter, cl.dir)
			}
			return nil
		})
	})
}

func newGossipKey() string {
	secret := make([]byte, 32)
	rand.Read(secret)
	return base64.StdEncoding.EncodeToString(secret)
}

// NewRotateGossipKey implements "lictor init rotate-gossip-key".
func NewRotateGossipKey(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := newRotation(fs, c)
	return func(ctx context.Context, args []string) error {
		if err := r.load(args); err != nil {
			return err
		}
		err := r.unlessForced(func() error {
			return r.checkMembers(ctx, func(cl *cluster, m client.Member) error {
				if m.State() == "failed" {
					return cli.Failf("The member %q of %s is failed, and would miss the new key. Start it, or remove it with lictor force-leave",
						m.Name, cl.Datacenter)
				}
				return nil
			})
		})
		if err != nil {
			return err
		}
		api, err := r.connectTo(ctx, r.clusters[0])
		if err != nil {
			return err
		}
		if err := r.replaceGossipKey(ctx, api); err != nil {
			return cli.Failf("Error rotating the gossip key: %w\nRun the command again to continue with the same key.", err)
		}
		return nil
	}
}

// replaceGossipKey saves the new key before any member has it, and deletes that file when no other key is left.
func (r *rotation) replaceGossipKey(ctx context.Context, api *client.Client) error {
	w := &writer{cluster: r.clusters[0]}
	pending := w.path("gossip-key.next")
	if !exists(pending) {
		w.file(pending, []byte(newGossipKey()+"\n"), secretMode)
	}
	text, err := textfile.Read(pending)
	if w.fail(err); w.err != nil {
		return w.err
	}
	key := strings.TrimSpace(string(text))
	if err := changeKeyring(ctx, api, http.MethodPost, key); err != nil {
		return err
	}
	r.console.Printf("==> Installed a new gossip key on all members\n")
	if err := changeKeyring(ctx, api, http.MethodPut, key); err != nil {
		return err
	}
	for _, w.cluster = range r.clusters {
		w.editConfigurations(func(t configText) configText { return t.with("encrypt", strconv.Quote(key)) })
	}
	if w.err != nil {
		return w.err
	}
	r.console.Printf("==> Made it the primary key, and saved it in %s\n", r.clusters[0].dir)
	if err := removeOtherKeys(ctx, api, key); err != nil {
		return err
	}
	r.console.Printf("==> Removed the old keys\n")
	return os.Remove(pending)
}

const keyringPath = "/v1/operator/keyring"

func changeKeyring(ctx context.Context, api *client.Client, method, key string) error {
	return cli.Send(ctx, api, method, keyringPath, map[string]string{"Key": key}, nil)
}

func removeOtherKeys(ctx context.Context, api *client.Client, keep string) error {
	var pools []struct{ Keys map[string]int }
	if err := api.Get(ctx, keyringPath, nil, &pools); err != nil {
		return err
	}
	done := map[string]bool{keep: true}
	for _, pool := range pools {
		for key := range pool.Keys {
			if done[key] {
				continue
			}
			if err := changeKeyring(ctx, api, http.MethodDelete, key); err != nil {
				return err
			}
			done[key] = true
		}
	}
	return nil
}
