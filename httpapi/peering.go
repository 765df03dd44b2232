package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
)

// peerings answers GET /v1/peerings.
func (s *Server) peerings(w http.ResponseWriter, r *http.Request) (any, error) {
	answer, err := read(s, w, r, configentry.PeeringsQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	return writeAnswer(s, w, r, answer)
}

// peering answers GET /v1/peering/NAME: there are none, see configentry.PeeringsQuery.
func (s *Server) peering(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := peerName(r)
	if err != nil {
		return nil, err
	}
	if _, err := read(s, w, r, configentry.PeeringsQuery, struct{}{}); err != nil {
		return nil, err
	}
	return nil, &statusError{http.StatusNotFound, "there is no peering with the name " + strconv.Quote(name)}
}

// peeringDelete answers DELETE /v1/peering/NAME, which like other deletions does not mind that there is nothing to delete.
func (s *Server) peeringDelete(w http.ResponseWriter, r *http.Request) (any, error) {
	if _, err := peerName(r); err != nil {
		return nil, err
	}
	return nothing(w, s.require(r, acl.Peering, "", acl.Write))
}

func peerName(r *http.Request) (string, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/peering/")
	if name == "" {
		return "", badRequest("the name of a peering must be given: /v1/peering/NAME")
	}
	return name, nil
}
