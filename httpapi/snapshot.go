package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Snapshots saves and restores the cluster state.
type Snapshots interface {
	// Save streams a snapshot to w. It calls onStart once with the snapshot's index before the first byte, and not at all if it
	// fails earlier.
	Save(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, onStart func(index uint64, meta state.ReadMeta)) error
	// Restore reads and verifies a whole snapshot, then replaces the state. For a Consul snapshot, it writes a JSON summary of the
	// imported data to report.
	Restore(ctx context.Context, h rpc.Header, r io.Reader, report io.Writer) error
}

// InitialRestorer is the part of Snapshots that only servers implement.
type InitialRestorer interface {
	// RestoreInitial is Restore, but fails unless this server is the leader and still waits for its first snapshot
	// (await_restore). Repeating it cannot overwrite newer writes.
	RestoreInitial(ctx context.Context, token string, r io.Reader, report io.Writer) error
}

// snapshotHandler serves /v1/snapshot.
type snapshotHandler struct{ *Server }

// save handles GET /v1/snapshot.
func (h snapshotHandler) save(w http.ResponseWriter, r *http.Request) (any, error) {
	switch format := r.URL.Query().Get("format"); format {
	case "", "lictor":
		if r.URL.Query().Has("consul-version") {
			return nil, badRequest("consul-version requires format=consul")
		}
	case "consul":
		return h.export(w, r)
	default:
		return nil, badRequest(fmt.Sprintf("Invalid snapshot format %q: use lictor or consul", format))
	}
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	started := false
	err = h.Snapshots.Save(r.Context(), opts.Header, opts.ReadOptions, w, func(index uint64, meta state.ReadMeta) {
		started = true
		writeMeta(w.Header(), index, meta)
		w.Header().Set("Content-Type", "application/x-gzip")
	})
	if err != nil && started {
		h.Log.Error("failed to send a snapshot", "error", err)
		panic(http.ErrAbortHandler) // the client must not mistake a partial snapshot for a complete one
	}
	return written, err
}

// restore handles PUT /v1/snapshot.
func (h snapshotHandler) restore(w http.ResponseWriter, r *http.Request) (any, error) {
	var report bytes.Buffer
	if err := h.restoreBody(r, &report); err != nil {
		return nil, err
	}
	if report.Len() > 0 {
		return json.RawMessage(report.Bytes()), nil
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	return written, nil
}

func (h snapshotHandler) restoreBody(r *http.Request, report io.Writer) error {
	query := parameters(r)
	if !query.Has("initial") {
		return h.Snapshots.Restore(r.Context(), rpcHeader(r), streamedBody(r), report)
	}
	server, ok := h.Snapshots.(InitialRestorer)
	if !ok || query.Has("dc") || query.Has("datacenter") {
		return badRequest("An initial restore is not forwarded: send it to the leader, without the dc parameter")
	}
	return server.RestoreInitial(r.Context(), rpcHeader(r).Token, streamedBody(r), report)
}
