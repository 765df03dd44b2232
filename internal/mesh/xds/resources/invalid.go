package resources

import (
	"cmp"
	"net/http"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
)

// Envoy keeps the previous version of a resource that it rejects, with its intentions and certificate, and one invalid cluster
// fails a whole response. The functions in this file therefore leave out the smallest part that is invalid.

// addPart runs add, and reports whether that succeeded and added only valid clusters and listeners. Otherwise it removes what
// was added, so that no listener refers to a missing cluster.
func (g *generator) addPart(name string, add func() error) bool {
	before, redirects := g.set, g.redirects
	err := add()
	if err == nil {
		err = cmp.Or(checkAll(g, g.set.Clusters[len(before.Clusters):]), checkAll(g, g.set.Listeners[len(before.Listeners):]),
			checkAll(g, g.redirects[len(redirects):]))
	}
	if err != nil {
		before.Warnings, before.Errors = g.set.Warnings, g.set.Errors
		g.set, g.redirects = before, redirects
		g.errorf("%s is not served: %v", name, err)
	}
	return err == nil
}

// check validates a message once. Endpoints need no check, because lbEndpoints skips invalid instances.
func (g *generator) check(m proto.Message) error {
	if g.endpointsOnly || g.valid[m] {
		return nil
	}
	err := g.validated.Check(m)
	if g.valid == nil {
		g.valid = map[proto.Message]bool{}
	}
	g.valid[m] = err == nil
	return err
}

func checkAll[M proto.Message](g *generator, all []M) error {
	for _, m := range all {
		if err := g.check(m); err != nil {
			return err
		}
	}
	return nil
}

// removeInvalid checks the resources that neither addPart nor validHosts has checked.
func (g *generator) removeInvalid() {
	g.set.Clusters = onlyValid(g, "cluster", g.set.Clusters)
	g.set.Listeners = onlyValid(g, "listener", g.set.Listeners)
	g.set.Secrets = onlyValid(g, "certificate", g.set.Secrets)
}

type namedMessage interface {
	proto.Message
	GetName() string
}

func onlyValid[M namedMessage](g *generator, kind string, all []M) []M {
	return slices.DeleteFunc(all, func(m M) bool {
		err := g.check(m)
		if err != nil {
			g.errorf("%s %q is not served: %v", kind, m.GetName(), err)
		}
		return err != nil
	})
}

// validHosts repairs or removes invalid routes, and then removes the virtual hosts that are still invalid.
func (g *generator) validHosts(hosts []*routev3.VirtualHost) []*routev3.VirtualHost {
	for _, host := range hosts {
		if g.check(host) != nil {
			host.Routes = g.validRoutes(host)
		}
	}
	return onlyValid(g, "virtual host", hosts)
}

// validRoutes keeps the requests of an invalid route from reaching a later one, where it can tell which they are.
func (g *generator) validRoutes(host *routev3.VirtualHost) (routes []*routev3.Route) {
	for i, route := range host.Routes {
		switch err := g.check(route); {
		case err == nil:
		case g.check(route.Match) == nil:
			g.errorf("route %d of %q responds with status 503: %v", i+1, host.Name, err)
			route = &routev3.Route{Match: route.Match, Action: statusRoute(http.StatusServiceUnavailable).Action}
		case route.GetDirectResponse().GetStatus() == http.StatusForbidden:
			g.errorf("route %d of %q denies all requests that reach it: %v", i+1, host.Name, err)
			route = &routev3.Route{Match: routeMatch(nil), Action: route.Action}
		default:
			g.errorf("route %d of %q is not served: %v", i+1, host.Name, err)
			continue
		}
		routes = append(routes, route)
	}
	return routes
}
