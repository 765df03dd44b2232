package httpapi

import (
	"cmp"
	"net/http"
	"strconv"

	"lictor/raftstore"
)

// A raftServer is one server in the response of /v1/operator/raft/configuration.
type raftServer struct {
	ID              string
	Node            string
	Address         string
	Leader          bool
	ProtocolVersion string
	Voter           bool
	LastIndex       uint64
}

// operatorHandler serves Raft, autopilot and KV replication under /v1/operator.
type operatorHandler struct{ *Server }

// raftConfiguration handles GET /v1/operator/raft/configuration. With ?stale any server responds, even without a leader.
func (h operatorHandler) raftConfiguration(w http.ResponseWriter, r *http.Request) (any, error) {
	hdr := rpcHeader(r)
	hdr.Direct = parameters(r).Has("stale")
	c, err := raftstore.ConfigurationMethod.Call(r.Context(), h.Caller, hdr, &struct{}{})
	if err != nil {
		return nil, err
	}
	servers := []raftServer{}
	for _, server := range c.Servers {
		servers = append(servers, raftServer{ID: server.ID, Node: cmp.Or(server.Name, "(unknown)"), Address: server.Address, Leader: server.Leader,
			ProtocolVersion: strconv.Itoa(raftstore.ProtocolVersion), Voter: server.Voter, LastIndex: server.LastIndex})
	}
	return raftConfiguration{servers, c.Index}, nil
}

// raftRemovePeer handles DELETE /v1/operator/raft/peer, with ?id or ?address.
func (h operatorHandler) raftRemovePeer(w http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	peer := raftstore.Peer{ID: q.Get("id"), Address: q.Get("address")}
	switch {
	case peer.ID == "" && peer.Address == "":
		return nil, badRequest("Must specify either ?id with the server's ID or ?address with IP:port of peer to remove")
	case peer.ID != "" && peer.Address != "":
		return nil, badRequest("Must specify only one of ?id or ?address")
	}
	if _, err := call(h.Server, r, raftstore.RemovePeerMethod, &peer); err != nil {
		return nil, err
	}
	w.Header()["Content-Type"] = jsonType
	return written, nil
}

// raftTransferLeader handles POST /v1/operator/raft/transfer-leader, with ?id.
func (h operatorHandler) raftTransferLeader(_ http.ResponseWriter, r *http.Request) (any, error) {
	if _, err := call(h.Server, r, raftstore.TransferLeaderMethod, &raftstore.Peer{ID: parameters(r).Get("id")}); err != nil {
		return nil, err
	}
	return transferResult{true}, nil
}
