package controller

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const dutyTimeout = 30 * time.Second

// A pass holds what earlier duties found. A duty returns nil if a field that it needs is unset, because the duty that
// failed to set it has reported why.
type pass struct {
	set         *statefulSet // of any revision of the chart
	current     bool         // set belongs to this revision, and Kubernetes has processed it
	credentials secretData   // nil if the user manages ACLs
	mountable   bool         // the Secrets that pods mount exist
	servers     []server

	claims       claimAnnotations
	bootstrapped bool // the management token has been created in this cluster
	peersHealthy bool // Raft has peers outside this release, and all peers are healthy
}

// A duty is one part of a pass. It returns nil if nothing remains to be done.
type duty struct {
	name string
	run  func(context.Context, *pass) error
}

func (c *controller) duties() []duty {
	return []duty{
		{"StatefulSet", c.checkStatefulSet},
		{"Secrets", c.maintainSecrets},
		{"servers", c.observeServers},
		{"pod labels", c.labelServers},
		{"sync node", c.removeRenamedSyncNodes},
		{"CA certificate", c.publishCA},
		{"ACL tokens", c.maintainTokens},
		{"credentials", c.publishCredentials},
		{"Raft peers", c.maintainPeers},
		{"disruption budget", c.maintainBudget},
		{"rollout", c.replaceServers},
	}
}

// reconcile runs every duty in order, whether or not the previous ones succeeded.
func (c *controller) reconcile(ctx context.Context) error {
	var p pass
	var errs []error
	for _, d := range c.duties() {
		ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
		if err := d.run(ctx, &p); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", d.name, err))
		}
		cancel()
	}
	return errors.Join(errs...)
}

func (c *controller) checkStatefulSet(ctx context.Context, p *pass) error {
	set, err := c.readStatefulSet(ctx)
	if set.Metadata.Name != "" {
		p.set, p.current = &set, err == nil
	}
	return err
}

func (c *controller) maintainSecrets(ctx context.Context, p *pass) (err error) {
	if p.set == nil {
		return nil
	}
	err = c.ensureSecrets(ctx, p, time.Now())
	p.mountable = err == nil
	return err
}

func (c *controller) observeServers(ctx context.Context, p *pass) error {
	if p.set == nil {
		return nil
	}
	// The CA that was loaded last still verifies the servers.
	caErr := c.loadCA(ctx)
	if c.transport == nil {
		return caErr
	}
	servers, err := c.observe(ctx, *p.set)
	if err == nil {
		p.servers = servers
	}
	p.mountable = p.mountable && caErr == nil
	return errors.Join(caErr, err)
}

func (c *controller) maintainTokens(ctx context.Context, p *pass) error {
	if p.servers == nil || p.credentials == nil {
		return nil
	}
	return c.ensureTokens(ctx, p)
}

func (c *controller) replaceServers(ctx context.Context, p *pass) error {
	// A replaced pod could not start without its Secrets.
	if p.servers == nil || !p.current || !p.mountable {
		return nil
	}
	return c.rollOut(ctx, p.servers)
}
