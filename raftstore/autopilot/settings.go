package autopilot

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

//msgp:ignore Comparison serverSettings
//go:generate go tool msgp -o settings_gen.go -tests=false -io=false

// SettingsMethod queries a server for the settings that must be the same on all servers.
var SettingsMethod = rpc.Method[struct{}, Settings]{Name: "Operator.ServerSettings", AnyServer: true, Idempotent: true, ServersOnly: true,
	ReadOnly: true, BeforeRestore: true}

// Settings are a server's values by configuration key. A key is absent if it has no effect on that server.
type Settings struct {
	Values map[string]string `msg:"Values,allownil"`
	// SigningError is why the server cannot sign mesh certificates.
	SigningError string `msg:"SigningError,omitempty"`
}

// A Difference is a setting on which servers disagree.
type Difference struct {
	Setting string
	Values  map[string]string `msg:"Values,allownil"` // by node name
}

// String lists each value with its servers, as in `"allow" on s1; "deny" on s2, s3`.
func (d Difference) String() string {
	servers := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(d.Values)) {
		servers[d.Values[name]] = append(servers[d.Values[name]], name)
	}
	var parts []string
	for _, value := range slices.Sorted(maps.Keys(servers)) {
		parts = append(parts, fmt.Sprintf("%q on %s", value, strings.Join(servers[value], ", ")))
	}
	return strings.Join(parts, "; ")
}

// A Comparison holds the settings of the servers in the Raft configuration.
type Comparison struct {
	own     map[string]string
	servers []serverSettings // including this one; empty if the Raft configuration could not be read
}

type serverSettings struct {
	name   string
	voter  bool
	values map[string]string
	err    error // why there are no values

	signingError string
}

// LocalSettings serves SettingsMethod. It requires no ACL permission, because only servers may call it.
func (s *Service) LocalSettings(context.Context, acl.Authorizer, *struct{}) (Settings, error) {
	return s.withSigningError(s.Settings()), nil
}

func (s *Service) withSigningError(values map[string]string) Settings {
	if s.SigningError == nil {
		return Settings{Values: values}
	}
	return Settings{Values: values, SigningError: s.SigningError()}
}

// CompareSettings queries all servers for their settings. It takes at most minFetchTimeout.
func (s *Service) CompareSettings(ctx context.Context) Comparison {
	servers, err := s.listServers()
	if err != nil || s.Settings == nil {
		return Comparison{}
	}
	ctx, cancel := context.WithTimeout(ctx, minFetchTimeout)
	defer cancel()
	c := Comparison{own: s.Settings()}
	servers = slices.DeleteFunc(servers, func(x ServerState) bool { return x.Role == RoleNone })
	replies, errs := fanout.Call(servers, func(x ServerState) (reply Settings, err error) {
		if x.ID == s.Node.ID {
			return s.withSigningError(c.own), nil
		}
		err = s.CallServer(ctx, rpc.Target{ID: x.ID, Address: x.Address}, SettingsMethod.Name, new(struct{}), &reply)
		return reply, err
	})
	for i, x := range servers {
		c.servers = append(c.servers, serverSettings{name: cmp.Or(x.Name, x.ID), voter: x.Votes(), values: replies[i].Values, err: errs[i],
			signingError: replies[i].SigningError})
	}
	return c
}

// Differences returns the settings on which the responding servers disagree, sorted by key.
func (c Comparison) Differences() []Difference {
	byKey := map[string]map[string]string{}
	for _, x := range c.servers {
		for key, value := range x.values {
			if byKey[key] == nil {
				byKey[key] = map[string]string{}
			}
			byKey[key][x.name] = value
		}
	}
	var all []Difference
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		distinct := slices.Compact(slices.Sorted(maps.Values(byKey[key])))
		if len(distinct) > 1 {
			all = append(all, Difference{key, byKey[key]})
		}
	}
	return all
}

// Unknown returns the sorted names of the servers that did not respond.
func (c Comparison) Unknown() []string {
	var names []string
	for _, x := range c.servers {
		if x.err != nil {
			names = append(names, x.name)
		}
	}
	slices.Sort(names)
	return names
}

// Lacking returns the sorted names of the responding servers that do not have this value of a setting.
func (c Comparison) Lacking(key, value string) []string {
	var names []string
	for _, x := range c.servers {
		if x.err == nil && x.values[key] != value {
			names = append(names, x.name)
		}
	}
	slices.Sort(names)
	return names
}

// SigningErrors returns why servers cannot sign mesh certificates, by node name.
func (c Comparison) SigningErrors() map[string]string {
	var reasons map[string]string
	for _, x := range c.servers {
		if x.signingError == "" {
			continue
		}
		if reasons == nil {
			reasons = map[string]string{}
		}
		reasons[x.name] = x.signingError
	}
	return reasons
}

// Reported returns the values of each server that responded, and whether all did.
func (c Comparison) Reported() (all []map[string]string, complete bool) {
	for _, x := range c.servers {
		if x.err == nil {
			all = append(all, x.values)
		}
	}
	return all, len(all) > 0 && len(all) == len(c.servers)
}

// MajorityShares reports whether most voters have this server's value of a setting.
func (c Comparison) MajorityShares(key string) bool {
	voters, agreeing := 0, 0
	for _, x := range c.servers {
		if !x.voter {
			continue
		}
		voters++
		if x.err == nil && x.values[key] == c.own[key] {
			agreeing++
		}
	}
	return agreeing > voters/2
}

// compareInterval is how often the leader compares the servers' settings.
const compareInterval = 30 * time.Second

// LogDifferences logs each disagreement when it appears or changes, until ctx is done. Only the leader runs it.
func (s *Service) LogDifferences(ctx context.Context) {
	var logged map[string]string // by setting
	for {
		current := map[string]string{}
		for _, d := range s.CompareSettings(ctx).Differences() {
			current[d.Setting] = d.String()
			if logged[d.Setting] != d.String() {
				s.Node.Log.Warn("servers disagree on a setting; use the same value on all", "setting", d.Setting, "values", d.String())
			}
		}
		logged = current
		if retry.Sleep(ctx, compareInterval) != nil {
			return
		}
	}
}
