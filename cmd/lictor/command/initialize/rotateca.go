package initialize

import (
	"bytes"
	"context"
	"flag"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/textfile"
)

// NewRotateCATrust implements "lictor init rotate-ca trust".
func NewRotateCATrust(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := newCARotation(fs, c)
	return r.step(r.trust, "Created a new CA. The files in %s trust both CAs\n"+
		"==> Envoy does not notice a CA file that is overwritten in place. Restart each Envoy on an agent's gRPC TLS port with both CAs\n"+
		"    before the switch step, or it gets no more updates once it reconnects", "rotate-ca switch")
}

// NewRotateCASwitch implements "lictor init rotate-ca switch".
func NewRotateCASwitch(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := newCARotation(fs, c)
	return r.step(r.promote, "Issued all certificates from the new CA. The files in %s still trust both CAs", "rotate-ca finish")
}

// NewRotateCAFinish implements "lictor init rotate-ca finish".
func NewRotateCAFinish(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := newCARotation(fs, c)
	return r.step(r.finish, "The files in %s trust only the new CA", "status")
}

// A caRotation's steps move the CAs' directories, which record its progress. Each step can be repeated.
type caRotation struct {
	*rotation
	days int
}

func newCARotation(fs *flag.FlagSet, c *cli.Console) *caRotation {
	r := &caRotation{rotation: newRotation(fs, c)}
	daysFlag(fs, &r.days)
	return r
}

// step returns a command that changes the primary's CAs and then issues new certificates, so that the certificate which an
// agent serves proves that it has the step's files. done formats the directory, and next is the subcommand to run next.
func (r *caRotation) step(change func(context.Context, *cluster) error, done, next string) cli.RunFunc {
	return func(ctx context.Context, args []string) error {
		if _, err := certfile.ValidDays(r.days); err != nil {
			return err
		}
		defer r.held.release()
		if err := r.load(ctx, args); err != nil {
			return err
		}
		if err := change(ctx, r.clusters[0]); err != nil {
			return err
		}
		for _, cl := range r.clusters {
			if err := cl.renew(r.days); err != nil {
				return cli.Failf("%w\nThe step is incomplete. Run it again before you copy any files.", err)
			}
		}
		r.console.Printf("==> "+done+"\n", r.clusters[0].dir)
		r.console.Printf("==> Copy the files to the hosts, then run lictor init %s\n", next)
		return nil
	}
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
		if _, err := certfile.ReadPair(p.path(nextCA, "ca.pem"), p.path(nextCA, "ca-key.pem")); err != nil {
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
		return r.checkMembers(ctx, func(cl *cluster, all []apiclient.Member) error {
			for _, m := range all {
				if _, err := cl.find(m.Name); err != nil && (m.State() == "alive" || m.State() == "failed") {
					return cli.Failf("The member %q of %s has no directory in %s, so it would miss the new CA", m.Name, cl.Datacenter, cl.dir)
				}
			}
			return nil
		})
	})
}
