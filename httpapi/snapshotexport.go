package httpapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"

	"lictor/internal/snapshot/consulexport"
	"lictor/internal/state"
)

// export handles GET /v1/snapshot?format=consul. This agent converts an ordinary snapshot, so the result does not depend on
// the version of the servers. The response starts only after the conversion has succeeded.
func (h snapshotHandler) export(w http.ResponseWriter, r *http.Request) (any, error) {
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	target := consulexport.Target{Datacenter: cmp.Or(opts.Header.Datacenter, h.Datacenter)}
	if query := r.URL.Query(); query.Has("consul-version") {
		if target.Version, err = consulexport.ParseVersion(query.Get("consul-version")); err != nil {
			return nil, badRequest(err.Error())
		}
	}
	var index uint64
	var meta state.ReadMeta
	archive, pipe := io.Pipe()
	saved := make(chan error, 1)
	go func() { // Closing archive stops it.
		err := h.Snapshots.Save(r.Context(), opts.Header, opts.ReadOptions, pipe, func(i uint64, m state.ReadMeta) { index, meta = i, m })
		pipe.CloseWithError(err)
		saved <- err
	}()
	export, err := target.Convert(archive, h.ScratchDir)
	archive.Close()
	if saveErr := <-saved; saveErr != nil && errors.Is(err, saveErr) {
		return nil, saveErr // the status and text of an ordinary save
	}
	if err != nil {
		return nil, err
	}
	defer export.Close()
	if !target.Version.IsZero() && strings.EqualFold(target.Datacenter, h.Datacenter) {
		export.SetClients(h.liveClients())
	}
	omitted, err := json.Marshal(export.Omitted)
	if err != nil {
		return nil, err
	}
	writeMeta(w.Header(), index, meta)
	w.Header().Set("Content-Type", "application/x-gzip")
	w.Header().Set("X-Lictor-Snapshot-Format", "consul")
	w.Header().Set(consulexport.OmittedHeader, string(omitted))
	if !target.Version.IsZero() {
		w.Header().Set(consulexport.VersionHeader, target.Version.String())
	}
	if err := export.WriteArchive(w); err != nil {
		h.Log.Error("failed to send a snapshot", "error", err)
		panic(http.ErrAbortHandler) // the client must not mistake a partial snapshot for a complete one
	}
	return written, nil
}

func (h snapshotHandler) liveClients() (clients []consulexport.Client) {
	const alive = 1
	for _, m := range h.Pools.Members(false) {
		if ip, err := netip.ParseAddr(m.Addr); err == nil && m.Status == alive && m.Tags["role"] == "node" {
			clients = append(clients, consulexport.Client{Name: m.Name, Address: netip.AddrPortFrom(ip, m.Port)})
		}
	}
	return clients
}
