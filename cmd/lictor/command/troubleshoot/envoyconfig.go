package troubleshoot

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
)

// envoyOutboundListener starts the name of the listener to which a transparent proxy's connections are redirected.
const envoyOutboundListener = "outbound_listener"

// envoyConfig is a part of Envoy's /config_dump. The dump holds the proxy's ACL token, so these types have no field that could receive it.
type envoyConfig struct {
	service   string // that the proxy stands for
	listeners []envoyListenerState
	routes    map[string]envoyRoutes
	clusters  map[string]envoyCluster
}

type envoyListenerState struct {
	Name     string
	Active   *struct{ Listener envoyListener } `json:"active_state"`
	Warming  *struct{}                         `json:"warming_state"`
	Rejected *struct {
		Details string
		Time    time.Time `json:"last_update_attempt"`
	} `json:"error_state"`
}

type envoyListener struct {
	Address   envoyAddress
	Direction string             `json:"traffic_direction"`
	Chains    []envoyFilterChain `json:"filter_chains"`
}

type envoyFilterChain struct {
	Match struct {
		Ranges []struct {
			Address string `json:"address_prefix"`
		} `json:"prefix_ranges"`
	} `json:"filter_chain_match"`
	Filters []struct {
		Config struct { // of a TCP proxy or an HTTP connection manager; empty for a filter from ECDS
			envoyAction
			Routes envoyRoutes `json:"route_config"`
			RDS    struct {
				Name string `json:"route_config_name"`
			}
		} `json:"typed_config"`
	}
}

type envoyRoutes struct {
	Name  string
	Hosts []struct{ Routes []struct{ Route envoyAction } } `json:"virtual_hosts"`
}

type envoyAction struct {
	Cluster string
	Split   struct {
		Clusters []struct {
			Name   string
			Weight int
		}
	} `json:"weighted_clusters"`
}

type envoyCluster struct {
	Name, Type string
	Aggregate  struct {
		Config struct{ Clusters []string } `json:"typed_config"`
	} `json:"cluster_type"`
	Socket struct {
		Config struct {
			SNI string
			TLS struct {
				Inline   envoyValidation `json:"validation_context"`
				Combined struct {
					Default envoyValidation `json:"default_validation_context"`
				} `json:"combined_validation_context"`
			} `json:"common_tls_context"`
		} `json:"typed_config"`
	} `json:"transport_socket"`
}

type envoyValidation struct {
	Names []struct{ Matcher struct{ Exact string } } `json:"match_typed_subject_alt_names"`
}

func (a *envoyAdmin) config(ctx context.Context) (*envoyConfig, error) {
	var dump struct {
		Configs []struct {
			Bootstrap struct{ Node struct{ Cluster string } }
			Listeners []envoyListenerState             `json:"dynamic_listeners"`
			Static    []struct{ Cluster envoyCluster } `json:"static_clusters"`
			Dynamic   []struct{ Cluster envoyCluster } `json:"dynamic_active_clusters"`
			Routes    []struct {
				Config envoyRoutes `json:"route_config"`
			} `json:"dynamic_route_configs"`
		}
	}
	if err := a.get(ctx, "/config_dump", nil, &dump); err != nil {
		return nil, err
	}
	if len(dump.Configs) == 0 {
		return nil, cli.Failf("%s is not Envoy's admin API: /config_dump has no configuration. Check -envoy-admin-endpoint.", a.address)
	}
	c := &envoyConfig{routes: map[string]envoyRoutes{}, clusters: map[string]envoyCluster{}}
	for _, section := range dump.Configs {
		c.service = cmp.Or(c.service, section.Bootstrap.Node.Cluster)
		c.listeners = append(c.listeners, section.Listeners...)
		for _, r := range section.Routes {
			c.routes[r.Config.Name] = r.Config
		}
		for _, entry := range append(section.Static, section.Dynamic...) {
			c.clusters[entry.Cluster.Name] = entry.Cluster
		}
	}
	slices.SortFunc(c.listeners, func(a, b envoyListenerState) int { return cmp.Compare(a.Name, b.Name) })
	return c, nil
}

// An envoyUpstream is the listener of an explicit upstream, or a filter chain of a transparent proxy.
type envoyUpstream struct {
	id            string // empty for a transparent upstream
	addresses     []string
	clusters      []string
	missingRoutes []string
}

// upstreams returns the upstreams of the active listeners.
func (c *envoyConfig) upstreams() (explicit, transparent []envoyUpstream) {
	for _, state := range c.listeners {
		if state.Active == nil {
			continue
		}
		l := state.Active.Listener
		id := strings.TrimSuffix(state.Name, ":"+l.Address.Pipe.Path)
		if l.Address.Pipe.Path == "" {
			id, _, _ = strings.Cut(state.Name, ":"+l.Address.Socket.Address+":")
		}
		switch {
		case l.Direction == "INBOUND":
		case id != envoyOutboundListener:
			u := c.follow(l.Chains...)
			u.id, u.addresses = id, []string{l.Address.String()}
			if l.Direction == "OUTBOUND" || !slices.Contains(u.clusters, envoyAppCluster) { // a custom listener need not have a direction
				explicit = append(explicit, u)
			}
		default:
			for _, chain := range l.Chains {
				u := c.follow(chain)
				for _, r := range chain.Match.Ranges {
					u.addresses = append(u.addresses, r.Address)
				}
				if len(u.addresses) > 0 {
					transparent = append(transparent, u)
				}
			}
		}
	}
	return explicit, transparent
}

// listener returns a listener whose name starts with an Envoy ID, or nil.
func (c *envoyConfig) listener(id string) *envoyListenerState {
	for i, l := range c.listeners {
		if strings.HasPrefix(l.Name, id+":") {
			return &c.listeners[i]
		}
	}
	return nil
}

// follow finds the clusters to which filter chains send traffic.
func (c *envoyConfig) follow(chains ...envoyFilterChain) (u envoyUpstream) {
	add := func(action envoyAction) {
		if action.Cluster != "" {
			u.clusters = append(u.clusters, action.Cluster)
		}
		for _, share := range action.Split.Clusters {
			if share.Weight > 0 {
				u.clusters = append(u.clusters, share.Name)
			}
		}
	}
	for _, chain := range chains {
		for _, filter := range chain.Filters {
			add(filter.Config.envoyAction)
			routes, found := filter.Config.Routes, true
			if name := filter.Config.RDS.Name; name != "" {
				routes, found = c.routes[name]
			}
			if !found {
				u.missingRoutes = append(u.missingRoutes, filter.Config.RDS.Name)
			}
			for _, host := range routes.Hosts {
				for _, r := range host.Routes {
					add(r.Route)
				}
			}
		}
	}
	slices.Sort(u.clusters)
	u.clusters = slices.Compact(u.clusters)
	return u
}

// service returns the service whose certificate the cluster expects, or "".
func (c envoyCluster) service() string {
	tls := c.Socket.Config.TLS
	for _, name := range append(tls.Inline.Names, tls.Combined.Default.Names...) {
		if _, service, ok := strings.Cut(name.Matcher.Exact, "/svc/"); ok {
			return service
		}
	}
	return ""
}

// isImported reports whether the cluster leads to a peer. Its name does not tell that for a failover target.
func (c envoyCluster) isImported() bool {
	return regexp.MustCompile(`\.external\.[^.]+\.consul$`).MatchString(c.Socket.Config.SNI)
}
