package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/snapshot"
)

// serverAPI is the HTTP API of one Consul or Lictor server.
type serverAPI struct {
	*apiclient.Client
	address string
}

// serverStatus is the part of /v1/agent/self that a cutover reads. Servers answer it without a leader.
type serverStatus struct {
	Config struct {
		NodeName, NodeID, Datacenter string
		Server                       bool
	}
	DebugConfig struct {
		LeaveOnTerm       bool
		PrimaryDatacenter string
		DataDir           string
		Bootstrap         bool
		ReadReplica       bool
		WANGateways       bool `json:"ConnectMeshGatewayWANFederationEnabled"`

		ACLEnableTokenPersistence *bool // Consul 1.7
		ACLTokens                 struct{ EnablePersistence *bool }
	}
	Member apiclient.Member
	Stats  struct {
		Build  struct{ Lictor *string }
		Consul struct {
			ACL             string
			Leader          string `json:"leader_addr"`
			AwaitingRestore string `json:"awaiting_restore"` // "" without await_restore
		}
		LAN  poolStatus  `json:"serf_lan"`
		WAN  *poolStatus `json:"serf_wan"`
		Raft struct {
			State        string
			Term         uint64 `json:"term,string"`
			LastLogTerm  uint64 `json:"last_log_term,string"`
			CommitIndex  uint64 `json:"commit_index,string"`
			AppliedIndex uint64 `json:"applied_index,string"`
			Pending      uint64 `json:"fsm_pending,string"`
		}
	}
}

// poolStatus describes a server's membership in a gossip pool.
type poolStatus struct {
	Members         int `json:"members,string"`
	Encrypted       string
	KeyFingerprints string `json:"key_fingerprints"` // separated by spaces; only while a Lictor server awaits the restore
}

func (s *serverStatus) primary() string {
	return cmp.Or(s.DebugConfig.PrimaryDatacenter, s.Config.Datacenter)
}
func (s *serverStatus) isLictor() bool   { return s.Stats.Build.Lictor != nil }
func (s *serverStatus) isLeader() bool   { return s.Stats.Raft.State == "Leader" }
func (s *serverStatus) isRestored() bool { return s.Stats.Consul.AwaitingRestore == "false" }

// call makes a short request.
func (s *serverAPI) call(ctx context.Context, r apiclient.Request, out any) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	if err := s.Call(ctx, r, out); err != nil {
		return fmt.Errorf("%s: %w", s.address, err)
	}
	return nil
}

func (s *serverAPI) read(ctx context.Context, path string, out any) error {
	return s.call(ctx, apiclient.Request{Method: http.MethodGet, Path: path}, out)
}

func (s *serverAPI) status(ctx context.Context) (*serverStatus, error) {
	status := new(serverStatus)
	return status, s.read(ctx, "/v1/agent/self", status)
}

func (s *serverAPI) wanMembers(ctx context.Context) (members []apiclient.Member, err error) {
	err = s.call(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/agent/members", Query: url.Values{"wan": {"1"}}}, &members)
	return members, err
}

func (s *serverAPI) join(ctx context.Context, member string, query url.Values, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.Call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/agent/join/" + member, Query: query}, nil); err != nil {
		return fmt.Errorf("%s: %w", s.address, err)
	}
	return nil
}

// isDown reports whether a request failed to connect. A timeout does not count: a slow server can still vote.
func isDown(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial" && !op.Timeout() && !errors.Is(err, context.Canceled) && !errors.As(err, new(*net.DNSError))
}

// saveSnapshot verifies and durably stores a snapshot of the server's own state. That needs no leader.
func (s *serverAPI) saveSnapshot(ctx context.Context, path string) (meta snapshot.Meta, err error) {
	err = downloadSnapshot(ctx, s.Client, url.Values{"stale": {""}}, func(archive io.Reader) (err error) {
		meta, err = storeSnapshot(archive, path)
		return err
	})
	return meta, err
}

func storeSnapshot(archive io.Reader, path string) (meta snapshot.Meta, err error) {
	file, err := os.OpenFile(path+atomicfile.Temporary, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return meta, err
	}
	defer os.Remove(file.Name())
	if meta, err = snapshot.Read(io.TeeReader(archive, file), func(io.Reader) error { return nil }); err == nil {
		_, err = io.Copy(file, archive)
	}
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return meta, err
	}
	if err := atomicfile.Rename(file.Name(), path); err != nil {
		return meta, err
	}
	return meta, atomicfile.SyncDir(filepath.Dir(path))
}
