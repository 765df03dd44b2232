package httpapi

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
	"lictor/raftstore/autopilot"
)

// autopilotConfiguration handles GET /v1/operator/autopilot/configuration.
func (h operatorHandler) autopilotConfiguration(_ http.ResponseWriter, r *http.Request) (any, error) {
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	return call(h.Server, r, autopilot.GetConfigMethod, &opts.ReadOptions)
}

// autopilotConfigure handles PUT /v1/operator/autopilot/configuration, with ?cas.
func (h operatorHandler) autopilotConfigure(_ http.ResponseWriter, r *http.Request) (any, error) {
	set := autopilot.SetConfig{Config: autopilot.DefaultConfig()}
	if err := readAutopilot(r, &set.Config); err != nil {
		return nil, err
	}
	if q := parameters(r); q.Has("cas") {
		var err error
		if set.Index, err = strconv.ParseUint(q.Get("cas"), 10, 64); err != nil {
			return nil, badRequest("Error parsing cas value: " + err.Error())
		}
		set.CAS = true
	}
	return call(h.Server, r, autopilot.SetConfigMethod, &set)
}

func readAutopilot(r *http.Request, into *autopilot.Config) error {
	limited := &io.LimitedReader{R: r.Body, N: maxBody + 1}
	d := newBodyDecoder(limited)
	d.DisallowUnknownFields()
	err := d.Decode(into)
	switch {
	case err != nil && limited.N <= 0:
		return bodyTooLarge()
	case err != nil:
		return badRequest("Error parsing autopilot config: " + wordDecodeError(err, map[string]string{"AutopilotConfig": "AutopilotConfiguration"}))
	}
	return nil
}

// A serverHealth is a server as /v1/operator/autopilot/health lists it.
type serverHealth struct {
	ID          string
	Name        string
	Address     string
	SerfStatus  string
	Version     string
	Leader      bool
	LastContact catalog.Duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	Voter       bool
	StableSince time.Time
}

// autopilotHealth handles GET /v1/operator/autopilot/health. The status code shows whether all servers are healthy.
func (h operatorHandler) autopilotHealth(w http.ResponseWriter, r *http.Request) (any, error) {
	f, err := call(h.Server, r, autopilot.StateMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	servers := []serverHealth{}
	for _, x := range f.Servers {
		servers = append(servers, serverHealth{ID: x.ID, Name: x.Name, Address: x.Address, SerfStatus: x.Status, Version: x.Version,
			Leader: x.Role == autopilot.RoleLeader, LastContact: contact(x.LastContact), LastTerm: x.LastTerm, LastIndex: x.LastIndex,
			Healthy: x.Healthy, Voter: x.Votes(), StableSince: x.StableSince.UTC()})
	}
	if !f.Healthy {
		w.Header()["Content-Type"] = jsonType
		w.WriteHeader(http.StatusTooManyRequests)
	}
	return struct {
		Healthy          bool
		FailureTolerance int
		Servers          []serverHealth
	}{f.Healthy, f.FailureTolerance, servers}, nil
}

// contact is how clients are told of the last contact; there may have been none.
func contact(d time.Duration) catalog.Duration { return catalog.Duration(max(0, d)) }

// An AutopilotServer is a server as /v1/operator/autopilot/state lists it.
type AutopilotServer struct {
	ID          string
	Name        string
	Address     string
	NodeStatus  string
	Version     string
	LastContact catalog.Duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	StableSince time.Time

	RedundancyZone string `json:",omitempty"`
	UpgradeVersion string `json:",omitempty"`
	ReadReplica    bool
	Status         string
	Meta           map[string]string
	NodeType       string
}

// An AutopilotState is what /v1/operator/autopilot/state answers.
type AutopilotState struct {
	Healthy                    bool
	FailureTolerance           int
	OptimisticFailureTolerance int
	Servers                    map[string]AutopilotServer
	Leader                     string
	Voters                     []string
	ReadReplicas               []string                   `json:",omitempty"`
	RedundancyZones            map[string]*autopilot.Zone `json:",omitempty"`
	Upgrade                    *autopilot.Upgrade         `json:",omitempty"`
}

// autopilotState handles GET /v1/operator/autopilot/state.
func (h operatorHandler) autopilotState(_ http.ResponseWriter, r *http.Request) (any, error) {
	f, err := call(h.Server, r, autopilot.StateMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	config, err := call(h.Server, r, autopilot.GetConfigMethod, &state.ReadOptions{})
	if err != nil {
		return nil, err
	}
	out := AutopilotState{Healthy: f.Healthy, FailureTolerance: f.FailureTolerance, OptimisticFailureTolerance: f.OptimisticFailureTolerance(&config),
		Servers: map[string]AutopilotServer{}, Leader: f.Leader, Voters: []string{}, RedundancyZones: f.Zones(&config), Upgrade: f.Upgrade(&config, time.Now())}
	types := f.Types(&config)
	for i := range f.Servers {
		x := &f.Servers[i]
		if x.ReadReplica {
			out.ReadReplicas = append(out.ReadReplicas, x.ID)
		}
		if x.Votes() {
			out.Voters = append(out.Voters, x.ID)
		}
		out.Servers[x.ID] = AutopilotServer{ID: x.ID, Name: x.Name, Address: x.Address, NodeStatus: x.Status, Version: x.Version,
			LastContact: contact(x.LastContact), LastTerm: x.LastTerm, LastIndex: x.LastIndex, Healthy: x.Healthy, StableSince: x.StableSince.UTC(),
			RedundancyZone: config.ZoneOf(x), UpgradeVersion: x.Meta[config.UpgradeVersionTag],
			ReadReplica: x.ReadReplica, Status: x.Role, Meta: x.Meta, NodeType: types[x.ID]}
	}
	return out, nil
}
