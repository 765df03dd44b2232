package apiclient

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
)

// Leader returns the Raft address of the leader, or "" if there is none.
func (c *Client) Leader(ctx context.Context, query url.Values) (string, error) {
	return getAs[string](ctx, c, "/v1/status/leader", query)
}

// RaftConfigurationPath is the path of the response that RaftConfiguration describes.
const RaftConfigurationPath = "/v1/operator/raft/configuration"

// RaftConfiguration lists the Raft peers.
type RaftConfiguration struct{ Servers []RaftServer }

// A RaftServer is a Raft peer.
type RaftServer struct {
	ID, Node, Address string
	Leader, Voter     bool
	ProtocolVersion   string
	LastIndex         uint64
}

// RaftConfiguration returns the Raft peers. It needs operator:read.
func (c *Client) RaftConfiguration(ctx context.Context) (RaftConfiguration, error) {
	return getAs[RaftConfiguration](ctx, c, RaftConfigurationPath, nil)
}

// AutopilotHealth is the leader's view of the servers' health.
type AutopilotHealth struct {
	Healthy          bool
	FailureTolerance int
	Servers          []struct {
		ID, Name, Address string
		SerfStatus        string
		LastContact       string // a duration
		LastIndex         uint64
		Healthy, Voter    bool
	}
}

// AutopilotHealth returns the servers' health. It needs operator:read. An unhealthy cluster is not an error.
func (c *Client) AutopilotHealth(ctx context.Context) (AutopilotHealth, error) {
	health, err := getAs[AutopilotHealth](ctx, c, "/v1/operator/autopilot/health", nil)
	status, ok := errors.AsType[*Status](err)
	if !ok || status.Code != http.StatusTooManyRequests {
		return health, err
	}
	if json.Unmarshal([]byte(status.Text), &health) != nil { // a rate limit has the same status as an unhealthy cluster
		return health, err
	}
	return health, nil
}

// UpgradePath is the path of the response that UpgradeStatus describes.
const UpgradePath = "/v1/operator/upgrade"

// UpgradeStatus says whether a datacenter can still roll back.
type UpgradeStatus struct {
	Finalized     *bool // nil if the server does not report it
	OldestRelease string
}

// UpgradeStatus returns the status of the datacenter's upgrade. It needs operator:read, and servers that run Lictor.
func (c *Client) UpgradeStatus(ctx context.Context) (UpgradeStatus, error) {
	return getAs[UpgradeStatus](ctx, c, UpgradePath, nil)
}
