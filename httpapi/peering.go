package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
)

// peeringHandler serves /v1/peering.
type peeringHandler struct{ *Server }

// list handles GET /v1/peerings.
func (h peeringHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	answer, err := read(h.Server, w, r, configentry.PeeringsQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	return writeAnswer(h.Server, w, r, answer)
}

// read handles GET /v1/peering/NAME. No peering can exist; see configentry.PeeringsQuery.
func (h peeringHandler) read(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := peerName(r)
	if err != nil {
		return nil, err
	}
	if _, err := read(h.Server, w, r, configentry.PeeringsQuery, struct{}{}); err != nil {
		return nil, err
	}
	return nil, &statusError{http.StatusNotFound, "there is no peering with the name " + strconv.Quote(name)}
}

// delete handles DELETE /v1/peering/NAME. Deleting a missing peering succeeds.
func (h peeringHandler) delete(w http.ResponseWriter, r *http.Request) (any, error) {
	if _, err := peerName(r); err != nil {
		return nil, err
	}
	return nothing(w, h.require(r, acl.Peering, "", acl.Write))
}

func peerName(r *http.Request) (string, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/peering/")
	if name == "" {
		return "", badRequest("missing peering name: use /v1/peering/NAME")
	}
	return name, nil
}
