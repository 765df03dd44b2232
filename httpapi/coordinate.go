package httpapi

import (
	"cmp"
	"net/http"
	"strings"

	"lictor/catalog/coordinate"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// coordinateUpdate answers PUT /v1/coordinate/update.
func (s *Server) coordinateUpdate(w http.ResponseWriter, r *http.Request) (any, error) {
	var u coordinate.Update
	if err := s.decodeRequest(r, &u, map[string]string{"Update": "CoordinateUpdateRequest"}); err != nil {
		return nil, err
	}
	h := header(r)
	h.Datacenter = cmp.Or(h.Datacenter, u.Datacenter)
	if _, err := coordinate.UpdateMethod.Call(r.Context(), s.Caller, h, &u); err != nil {
		return nil, err
	}
	w.Header()["Content-Type"] = jsonType
	return written, nil
}

// coordinateDatacenters answers GET /v1/coordinate/datacenters: by what the servers of this datacenter know, whichever is named.
func (s *Server) coordinateDatacenters(_ http.ResponseWriter, r *http.Request) (any, error) {
	return coordinate.DatacentersMethod.Call(r.Context(), s.Caller, rpc.Header{Token: token(r)}, &struct{}{})
}

// coordinateNodes answers GET /v1/coordinate/nodes.
func (s *Server) coordinateNodes(w http.ResponseWriter, r *http.Request) (any, error) {
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	answer, err := view.Read(r.Context(), s.Views, coordinate.NodesQuery, opts, coordinate.Nodes{Segment: parameters(r).Get("segment")})
	if err != nil {
		writeMeta(w.Header(), 0, state.ReadMeta{})
		return nil, err
	}
	writeMeta(w.Header(), answer.Index(), answer.ReadMeta)
	if answer.Value().Filtered {
		markFiltered(w, r)
	}
	return writeAnswer(s, w, r, answer)
}

// coordinateNode answers GET /v1/coordinate/node/NAME.
func (s *Server) coordinateNode(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/coordinate/node/")
	if name == "" {
		return notFound(w)
	}
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	answer, err := view.Read(r.Context(), s.Views, coordinate.NodeQuery, opts, coordinate.OneNode{Node: name, Segment: parameters(r).Get("segment")})
	if err != nil {
		return nil, err
	}
	if len(answer.Value()) == 0 {
		return notFound(w)
	}
	writeMeta(w.Header(), answer.Index(), answer.ReadMeta)
	return writeAnswer(s, w, r, answer)
}
