package xds

import (
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/shorten"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/extension"
	"lictor/internal/mesh/xds/resources"
)

type configPhase int

// Envoy takes any first response as the end of its initialization, so it gets no resources before a generation has succeeded.
const (
	loading    configPhase = iota // nothing was generated yet
	neverValid                    // every generation has failed; listeners from an earlier stream are removed
	serving                       // the last generation succeeded
	withdrawn                     // it failed after a success; the listeners are removed, and the other resources stay
)

// A configuration owns all state of one stream: what its proxy should have, has accepted and has rejected. It does no I/O, and is not
// safe for concurrent use.
type configuration struct {
	server *Server
	id     proxystate.Identity
	envoy  resources.Series
	log    *slog.Logger

	phase       configPhase
	snapshot    *proxystate.Snapshot // the last one published
	generator   resources.Proxy
	delta       *deltaState
	authorizers keptAuthorizers
	problems    []string // warnings and errors that were already logged
	failure     string   // why the last generation failed

	// See trials.go.
	extended   map[resources.Key][]resources.ExtensionID
	rejections resources.Rejections
	trials     map[resources.Key]*trial

	nack struct{ typeURL, text, message string } // the last rejection, until the proxy accepts a response of that type
}

// newConfiguration returns a configuration that the caller must close.
func newConfiguration(server *Server, id proxystate.Identity, envoy resources.Series, log *slog.Logger) *configuration {
	c := &configuration{server: server, id: id, envoy: envoy, log: log, delta: newDeltaState()}
	c.delta.clusters.spares = c.authorizers.keeps
	c.generator.HasCluster = c.delta.clusters.mayHave
	return c
}

func (c *configuration) close() {
	c.server.presence.setClosures(c, nil)
	c.authorizers.save()
}

func (c *configuration) hasResources() bool { return c.phase == serving || c.phase == withdrawn }

// deadline returns when responses must be called even if nothing happens, or zero.
func (c *configuration) deadline() time.Time { return c.delta.deadline }

// responses returns what to send now.
func (c *configuration) responses(now time.Time) []*response {
	if c.hasResources() {
		return c.resourceResponses(now)
	}
	if names := c.delta.listeners.obsolete(); c.phase == neverValid && len(names) > 0 {
		return c.delta.listeners.respond(names, nil)
	}
	return nil
}

func (c *configuration) resourceResponses(now time.Time) []*response {
	if !c.delta.clusters.hasResponded() {
		c.authorizers.adopt(c.delta.clusters.obsolete())
	}
	if c.authorizers.expire(now) {
		c.update(c.generate)
	}
	all := c.delta.responses(now)
	if c.authorizers.has(replaced) && len(c.trials) == 0 && c.delta.listeners.isSettled() {
		c.authorizers.startDrain(now)
	}
	for _, a := range c.authorizers.all {
		if a.use == draining {
			c.delta.wakeBy(a.until)
		}
	}
	return all
}

// receive applies a request of the proxy. An error must end the stream.
func (c *configuration) receive(req *request) error {
	if c.delta.filters.resume(req) {
		c.update(c.generate)
	}
	answered := c.delta.subscriptionOf(req.GetTypeUrl()).answeredBy(req)
	rejected, err := c.delta.receive(req)
	if rejected {
		c.server.nacks.Add(1)
		c.nack.message = nackMessage(req)
		text, _, _ := strings.Cut(c.nack.message, "\n") // Envoy can go on to quote the resource, with its secrets
		c.nack.typeURL, c.nack.text = req.GetTypeUrl(), "the proxy rejected it (NACK): "+shorten.WithEllipsis(text, 256)
		c.report()
	} else if c.nack.text != "" && req.GetResponseNonce() != "" && req.GetErrorDetail() == nil && req.GetTypeUrl() == c.nack.typeURL {
		c.nack.text = ""
		c.report()
	}
	if rejected && req.GetTypeUrl() == filterType {
		c.log.Error("until the proxy accepts its intentions, sources that have Permissions or need a JWT may be denied")
	}
	if answered != nil {
		c.update(func() error { return c.continueTrials(answered, req) })
	}
	return err
}

// report records why the proxy does not have its current configuration, or that it does.
func (c *configuration) report() {
	problems := c.server.Problems
	switch {
	case c.failure != "":
		problems.Report(problem.ProxyConfigInvalid, c.id.ID, errors.New("failed to generate it, so the proxy's listeners are removed: "+c.failure))
	case c.nack.text != "":
		problems.Report(problem.ProxyConfigInvalid, c.id.ID, errors.New(c.nack.text), "type", c.nack.typeURL, "nack", c.nack.message)
	default:
		problems.Report(problem.ProxyConfigInvalid, c.id.ID, nil)
	}
}

func nackMessage(req *request) string {
	message := req.GetErrorDetail().GetMessage()
	return message[:min(len(message), 2048)]
}

// setSnapshot regenerates the resources.
func (c *configuration) setSnapshot(next *proxystate.Snapshot) {
	previous := c.snapshot
	c.snapshot = next
	if previous == nil {
		c.authorizers = c.server.authorizers.inherit(proxyKey{c.id.Node, c.id.ID, next.Service.ProxiedService()}, c.delta.clusters.mayHave)
	}
	if len(c.rejections) > 0 && !reflect.DeepEqual(previous.Service.Proxy.EnvoyExtensions, next.Service.Proxy.EnvoyExtensions) {
		c.rejections = nil // the operator may have removed the cause
	}
	var err error
	if c.phase == serving && !c.authorizers.has(replaced) && !c.authorizers.has(draining) && sameConfig(previous, next) {
		err = c.generateEndpoints(previous)
	} else {
		err = c.generate()
	}
	if err != nil {
		c.failClosed(err)
		return
	}
	c.phase = serving
	if c.failure != "" {
		c.failure = ""
		c.report()
	}
}

// update runs a change of the generated resources, if they are being served.
func (c *configuration) update(change func() error) {
	if c.phase != serving {
		return
	}
	if err := change(); err != nil {
		c.failClosed(err)
	}
}

// failClosed withdraws the listeners. They enforce intentions, so leaving them in place would ignore every later deny.
func (c *configuration) failClosed(err error) {
	if c.hasResources() {
		c.phase = withdrawn
	} else {
		c.phase = neverValid
	}
	if c.failure != err.Error() {
		c.failure = err.Error()
		c.delta.listeners.update(nil)
		c.server.failures.Add(1)
		c.report()
	}
}

// sameConfig reports whether two snapshots can differ only in their endpoint assignments. Unchanged inputs are the same pointers,
// which makes the comparison cheap.
func sameConfig(a, b *proxystate.Snapshot) bool {
	return reflect.DeepEqual(&a.Config, &b.Config) && !resources.ClustersDependOnEndpoints(a) && !resources.ClustersDependOnEndpoints(b) &&
		!slices.ContainsFunc(b.Service.Proxy.EnvoyExtensions, extension.PatchesEndpoints)
}

func (c *configuration) generate() error {
	c.generator.Starting = !c.delta.clusters.hasResponded()
	set, err := c.generator.Generate(c.snapshot, c.envoy, c.rejections)
	if err != nil {
		return err
	}
	c.extended, c.trials = set.Extended, map[resources.Key]*trial{}
	c.server.presence.setClosures(c, set.Closures)
	for _, warning := range set.Warnings {
		if !slices.Contains(c.problems, warning) {
			c.log.Warn("problem in proxy configuration", "problem", warning)
		}
	}
	if len(set.Listeners) == 0 && len(set.Errors) > 0 {
		c.problems = set.Warnings
		return errors.New(strings.Join(set.Errors, "; "))
	}
	for _, failure := range set.Errors {
		if !slices.Contains(c.problems, failure) {
			c.server.failures.Add(1)
			c.log.Error("failed to generate part of the Envoy configuration", "error", failure)
		}
	}
	c.problems = slices.Concat(set.Warnings, set.Errors)
	for _, name := range c.authorizers.update(&set, c.snapshot) {
		c.log.Warn("too many authorizers were replaced within the drain time: open connections can no longer reach the oldest", "cluster", name)
	}
	return c.delta.setAll(set)
}

// generateEndpoints updates the assignments. For a sidecar, it skips the upstreams whose instances are unchanged.
func (c *configuration) generateEndpoints(previous *proxystate.Snapshot) error {
	partial := *c.snapshot
	if partial.Service.Kind == catalog.ConnectProxy {
		unchanged := func(key proxystate.EndpointKey) bool {
			old, existed := previous.Endpoints[key]
			current, has := partial.Endpoints[key]
			return existed == has && slices.Equal(old, current)
		}
		partial.Upstreams = slices.DeleteFunc(slices.Clone(partial.Upstreams), func(u *proxystate.Upstream) bool {
			for _, t := range u.Targets {
				if !unchanged(t.Instances) || !unchanged(t.Gateways) || !unchanged(t.PeerGateways) {
					return false
				}
			}
			return unchanged(u.Query)
		})
	}
	endpoints, err := resources.Endpoints(&partial)
	if err != nil {
		return err
	}
	return c.delta.setEndpoints(endpoints)
}
