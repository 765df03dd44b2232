package initialize

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/gossip"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/tlsconfig"
)

// probeTimeout limits each request of a command that must also work while the cluster is unreachable.
const probeTimeout = 2 * time.Second

var errOutdated = errors.New("this copy of the cluster directory is outdated")

func forceFlag(fs *flag.FlagSet) *bool {
	return fs.Bool("force", false, "Do not ask the running cluster whether this copy of the directory is outdated.")
}

// refuseOutdated returns an error only if err is evidence of an outdated copy.
func refuseOutdated(err error) error {
	if !errors.Is(err, errOutdated) {
		return nil
	}
	return cli.Failf("Error: %w.\nUse the current copy. If this is the current copy, repeat the command with -force.", err)
}

// requireCurrent fails if the running cluster shows that the directory is outdated. An unreachable cluster shows nothing.
func (cl *cluster) requireCurrent(ctx context.Context, c *cli.Console, force bool, more ...func(*liveCluster, context.Context) error) error {
	if force {
		return nil
	}
	live, err := cl.inspect(ctx, c)
	for i := 0; err == nil && i < len(more); i++ {
		err = more[i](live, ctx)
	}
	return refuseOutdated(err)
}

// A liveCluster is the running cluster of a directory.
type liveCluster struct {
	*cluster
	config  apiclient.Config // of a server in the primary datacenter, with the management token
	records tokenRecords
	tokens  []apiclient.ListedToken
}

// inspect reads the running cluster's tokens. It returns errOutdated if the cluster has a CA or token that the directory lacks.
func (cl *cluster) inspect(ctx context.Context, c *cli.Console) (*liveCluster, error) {
	p, err := cl.primary()
	if err != nil {
		return nil, err
	}
	if !p.Production || !exists(p.path(managementFile)) {
		return nil, fmt.Errorf("%s has no %s of a production cluster", p.dir, managementFile)
	}
	server, err := p.firstResponding(ctx, c)
	if err != nil {
		return nil, err
	}
	live := &liveCluster{cluster: cl, config: p.clientConfig(c, p.endpoint(server))}
	if live.config.Token, err = (&connectionFlags{console: c}).token(p); err != nil {
		return nil, err
	}
	if err := live.get(ctx, live.config.Address, "/v1/acl/tokens", &live.tokens); err != nil {
		return nil, err
	}
	if live.records, err = cl.readTokens(); err != nil { // after the list, because a token is saved before it is created
		return nil, err
	}
	return live, cl.checkTokensKnown(live.records, live.tokens)
}

// get reads a path, which may have a query, from the agent at an address.
func (l *liveCluster) get(ctx context.Context, address, target string, out any) error {
	u, err := url.Parse(target)
	if err != nil {
		return err
	}
	config := l.config
	config.Address = address
	api, err := apiclient.New(config)
	if err != nil {
		return err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return api.Get(ctx, u.Path, u.Query(), out)
}

// checkGossipKey queries every member, so commands that run once per host do not call it.
func (l *liveCluster) checkGossipKey(ctx context.Context) error {
	var pools []gossip.KeyringResponse
	if err := l.get(ctx, l.config.Address, keyringPath+"?local-only=true", &pools); err != nil {
		return fmt.Errorf("list gossip keys: %w", err)
	}
	for _, pool := range pools {
		if len(pool.Keys) > 0 && pool.Keys[l.GossipKey] == 0 {
			return fmt.Errorf("%w: no member has the gossip key in %s", errOutdated, l.path(l.agents[0].dir, configFile))
		}
	}
	return nil
}

// firstResponding returns the first server that knows a leader.
func (cl *cluster) firstResponding(ctx context.Context, c *cli.Console) (agent, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	results := make([]chan error, len(cl.serverAddresses())) // servers come first in agents
	for i := range results {
		results[i] = make(chan error, 1)
		config := cl.clientConfig(c, cl.endpoint(cl.agents[i]))
		go func() { results[i] <- checkLeader(ctx, config) }()
	}
	failure := errors.New("no server reported a leader")
	for i, result := range results {
		err := <-result
		if err == nil {
			return cl.agents[i], nil
		}
		var refused *tls.CertificateVerificationError
		if errors.As(err, &refused) && errors.As(err, new(x509.UnknownAuthorityError)) && cl.fromUnknownCA(refused.UnverifiedCertificates[0]) {
			failure = fmt.Errorf("%w: %s has a certificate from a CA that %s lacks", errOutdated, cl.agents[i].Name, cl.dir)
		}
	}
	return agent{}, failure
}

// fromUnknownCA reports whether a certificate identifies a server, and was signed by none of the present and replaced CAs.
func (cl *cluster) fromUnknownCA(cert *x509.Certificate) bool {
	present, _ := fs.Glob(os.DirFS(cl.dir), "ca*/ca.pem") // the patterns are valid
	replaced, _ := fs.Glob(os.DirFS(cl.dir), removedDir+"/ca*/ca.pem")
	for _, file := range slices.Concat(present, replaced) {
		if ca, err := readCertificate(cl.path(file)); err == nil && cert.CheckSignatureFrom(ca) == nil {
			return false
		}
	}
	return slices.Contains(cert.DNSNames, tlsconfig.ServerName(cl.Datacenter, cl.Domain))
}

const descriptionPrefix = "lictor init: "

func (r *tokenRecord) listedIn(tokens []apiclient.ListedToken) bool {
	return r != nil && slices.ContainsFunc(tokens, func(t apiclient.ListedToken) bool { return t.AccessorID == r.AccessorID })
}

// checkTokensKnown returns errOutdated if another copy of the directory has added an agent or replaced a token.
func (cl *cluster) checkTokensKnown(records tokenRecords, tokens []apiclient.ListedToken) error {
	for _, token := range tokens {
		name, standard := strings.CutPrefix(token.Description, descriptionPrefix)
		name, local := strings.CutSuffix(name, " in "+cl.Datacenter)
		// A clone has the description of its original, and a restore can bring back a retired token.
		if standard && local && !records[name].listedIn(tokens) && records[name+"/"+token.AccessorID] == nil {
			return fmt.Errorf("%w: the cluster has a token for %q, with the accessor ID %s, that %s lacks", errOutdated, name, token.AccessorID, cl.path(recordsFile))
		}
	}
	return nil
}
