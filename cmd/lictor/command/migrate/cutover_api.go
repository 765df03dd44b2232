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

// serverStatus is a server's description of itself, which it gives without a leader.
type serverStatus struct{ apiclient.Self }

func (s *serverStatus) primary() string {
	return cmp.Or(s.DebugConfig.PrimaryDatacenter, s.Config.Datacenter)
}
func (s *serverStatus) isLeader() bool   { return s.Stats.Raft.State == "Leader" }
func (s *serverStatus) isRestored() bool { return s.Stats.Consul.AwaitingRestore == "false" }

// shortRequest calls request with a short timeout, and adds the server's address to its error.
func shortRequest[T any](ctx context.Context, s *serverAPI, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	value, err := request(ctx)
	if err != nil {
		return value, fmt.Errorf("%s: %w", s.address, err)
	}
	return value, nil
}

// call is Call as a short request.
func (s *serverAPI) call(ctx context.Context, r apiclient.Request, out any) error {
	_, err := shortRequest(ctx, s, func(ctx context.Context) (any, error) { return nil, s.Call(ctx, r, out) })
	return err
}

func (s *serverAPI) status(ctx context.Context) (*serverStatus, error) {
	self, err := shortRequest(ctx, s, s.Self)
	return &serverStatus{self}, err
}

func (s *serverAPI) wanMembers(ctx context.Context) ([]apiclient.Member, error) {
	return shortRequest(ctx, s, s.WANMembers)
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
