package httpapi

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/decoding"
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
	args := autopilot.SetConfig{Config: autopilot.DefaultConfig()}
	if err := decodeAutopilotConfig(r, &args.Config); err != nil {
		return nil, err
	}
	if q := parameters(r); q.Has("cas") {
		var err error
		if args.Index, err = strconv.ParseUint(q.Get("cas"), 10, 64); err != nil {
			return nil, badRequest("Error parsing cas value: " + decoding.Mismatch[uint64](q.Get("cas")).Error())
		}
		args.CAS = true
	}
	return call(h.Server, r, autopilot.SetConfigMethod, &args)
}

func decodeAutopilotConfig(r *http.Request, into *autopilot.Config) error {
	limited := &io.LimitedReader{R: r.Body, N: maxBody + 1}
	var body json.RawMessage
	err := newBodyDecoder(limited).Decode(&body)
	if err == nil {
		var durations struct{ LastContactThreshold, ServerStabilizationTime nonEmptyDuration }
		err = cmp.Or(decoding.UnmarshalStrict(body, into), decoding.Unmarshal(body, &durations))
	}
	switch {
	case err != nil && limited.N <= 0:
		return bodyTooLarge()
	case err != nil:
		return badRequest("Error parsing autopilot config: " + err.Error())
	}
	return nil
}

// A serverHealth is one server in the response of /v1/operator/autopilot/health.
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
	cluster, err := call(h.Server, r, autopilot.StateMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	servers := []serverHealth{}
	for _, server := range cluster.Servers {
		servers = append(servers, serverHealth{ID: server.ID, Name: server.Name, Address: server.Address, SerfStatus: server.Status, Version: server.Version,
			Leader: server.Role == autopilot.RoleLeader, LastContact: lastContact(server.LastContact), LastTerm: server.LastTerm, LastIndex: server.LastIndex,
			Healthy: server.Healthy, Voter: server.Votes(), StableSince: server.StableSince.UTC()})
	}
	if !cluster.Healthy {
		w.Header()["Content-Type"] = jsonType
		w.WriteHeader(http.StatusTooManyRequests)
	}
	return clusterHealth{cluster.Healthy, cluster.FailureTolerance, servers}, nil
}

// lastContact converts a last-contact time for a response. A negative value, which means no contact, becomes zero.
func lastContact(d time.Duration) catalog.Duration { return catalog.Duration(max(0, d)) }

// An AutopilotServer is one server in the response of /v1/operator/autopilot/state.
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
	Degraded       string `json:",omitempty"` // "network" if the server is slow or unreachable, "disk" if its disk is slow or failing
}

// An AutopilotState is the response of /v1/operator/autopilot/state.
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
	DifferingSettings          []autopilot.Difference     `json:",omitempty"`
	SettingsUnknown            []string                   `json:",omitempty"` // names of the servers that did not report their settings
	SigningErrors              map[string]string          `json:",omitempty"` // why servers cannot sign mesh certificates, by node name
}

// autopilotState handles GET /v1/operator/autopilot/state.
func (h operatorHandler) autopilotState(_ http.ResponseWriter, r *http.Request) (any, error) {
	cluster, err := call(h.Server, r, autopilot.StateMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	config, err := call(h.Server, r, autopilot.GetConfigMethod, &state.ReadOptions{})
	if err != nil {
		return nil, err
	}
	resp := AutopilotState{Healthy: cluster.Healthy, FailureTolerance: cluster.FailureTolerance, OptimisticFailureTolerance: cluster.OptimisticFailureTolerance(&config),
		Servers: map[string]AutopilotServer{}, Leader: cluster.Leader, Voters: []string{}, RedundancyZones: cluster.Zones(&config), Upgrade: cluster.Upgrade(&config, time.Now())}
	resp.DifferingSettings, resp.SettingsUnknown, resp.SigningErrors = cluster.DifferingSettings, cluster.SettingsUnknown, cluster.SigningErrors
	types := cluster.Types(&config)
	for i := range cluster.Servers {
		server := &cluster.Servers[i]
		if server.ReadReplica {
			resp.ReadReplicas = append(resp.ReadReplicas, server.ID)
		}
		if server.Votes() {
			resp.Voters = append(resp.Voters, server.ID)
		}
		resp.Servers[server.ID] = AutopilotServer{ID: server.ID, Name: server.Name, Address: server.Address, NodeStatus: server.Status, Version: server.Version,
			LastContact: lastContact(server.LastContact), LastTerm: server.LastTerm, LastIndex: server.LastIndex, Healthy: server.Healthy, StableSince: server.StableSince.UTC(),
			RedundancyZone: config.ZoneOf(server), UpgradeVersion: server.Meta[config.UpgradeVersionTag],
			ReadReplica: server.ReadReplica, Status: server.Role, Meta: server.Meta, NodeType: types[server.ID], Degraded: server.Degraded}
	}
	return resp, nil
}
