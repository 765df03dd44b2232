package httpapi

import (
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/decoding"
	"lictor/internal/session"
	"lictor/internal/view"
)

// defaultLockDelay applies if the request sets no LockDelay.
const defaultLockDelay = 15 * time.Second

// lockDelaySecondsThreshold is the value below which a lock delay counts as seconds, as older clients send it.
const lockDelaySecondsThreshold = time.Microsecond

var errMissingSession = badRequest("Missing session")

// sessionHandler serves /v1/session.
type sessionHandler struct{ *Server }

// create handles PUT /v1/session/create. The body may be empty.
func (h sessionHandler) create(_ http.ResponseWriter, r *http.Request) (any, error) {
	c := session.Create{Session: session.Session{Node: h.Node, NodeChecks: session.CheckIDs{catalog.SerfHealth}, LockDelay: defaultLockDelay}}
	if err := decodeSession(r, &c.Session); err != nil {
		return nil, err
	}
	dc := parameters(r).Get("dc")
	c.ClusterChecks = h.ClusterRegistration && (dc == "" || dc == h.Datacenter)
	id, err := call(h.Server, r, session.CreateMethod, &c)
	if err != nil {
		return nil, err
	}
	return createdID{id}, nil
}

// decodeSession decodes the request body over the defaults in into. It ignores unknown fields.
func decodeSession(r *http.Request, into *session.Session) error {
	if r.ContentLength > maxBody {
		return bodyTooLarge()
	}
	type Alias session.Session // drops the methods
	fields := struct {
		Checks    []string
		LockDelay *lockDelay
		*Alias
	}{Alias: (*Alias)(into)}
	var body json.RawMessage
	limited := &io.LimitedReader{R: r.Body, N: maxBody + 1}
	err := newRegistrationDecoder(limited).Decode(&body)
	if err == nil {
		err = decoding.Unmarshal(body, &fields)
	}
	switch {
	case err != nil && limited.N <= 0:
		return bodyTooLarge()
	case errors.Is(err, io.EOF): // no body
		return nil
	case err != nil:
		return badRequest("Request decode failed: " + err.Error())
	}
	if fields.LockDelay != nil {
		into.LockDelay = time.Duration(*fields.LockDelay)
	}
	var present struct{ Checks, NodeChecks json.RawMessage } // distinguishes null from absent
	if err := json.Unmarshal(body, &present); err != nil {
		return badRequest("Request decode failed: " + err.Error())
	}
	into.Checks = fields.Checks
	// Reconcile the legacy Checks field with NodeChecks, which defaults to serfHealth. An empty Checks clears that default.
	switch {
	case present.Checks == nil:
		into.NullNodeChecks = into.NodeChecks == nil
	case fields.Checks == nil && present.NodeChecks != nil: // null removes the default check, not explicit ones
	case len(into.Checks) == 0:
		into.NodeChecks = nil
	case slices.Equal(into.Checks, []string{catalog.SerfHealth}) && slices.Equal(into.NodeChecks, into.Checks): // a duplicate
		into.Checks = nil
	}
	return nil
}

// A lockDelay is decoded from a duration string or a number. Values below one microsecond, including negative ones, count as
// seconds. The conversion is clamped so that it cannot overflow.
type lockDelay time.Duration

// UnmarshalJSON implements json.Unmarshaler.
func (d *lockDelay) UnmarshalJSON(b []byte) error {
	if err := (*nonEmptyDuration)(d).UnmarshalJSON(b); err != nil {
		return err
	}
	if *d < lockDelay(lockDelaySecondsThreshold) {
		*d = max(*d, math.MinInt64/lockDelay(time.Second)) * lockDelay(time.Second)
	}
	return nil
}

// destroy handles PUT /v1/session/destroy/ID.
func (h sessionHandler) destroy(_ http.ResponseWriter, r *http.Request) (any, error) {
	id, err := sessionID(r, "/v1/session/destroy/")
	if err != nil {
		return nil, err
	}
	return call(h.Server, r, session.DestroyMethod, &session.Destroy{IDs: []string{id}})
}

// renew handles PUT /v1/session/renew/ID.
func (h sessionHandler) renew(_ http.ResponseWriter, r *http.Request) (any, error) {
	id, err := sessionID(r, "/v1/session/renew/")
	if err != nil {
		return nil, err
	}
	renewed, err := call(h.Server, r, session.RenewMethod, &session.Renew{ID: id})
	if err != nil {
		return nil, err
	}
	return []*session.Session{renewed}, nil
}

func sessionID(r *http.Request, path string) (string, error) {
	id := strings.TrimPrefix(r.URL.Path, path)
	if id == "" {
		return "", errMissingSession
	}
	return id, nil
}

// info handles GET /v1/session/info/ID.
func (h sessionHandler) info(w http.ResponseWriter, r *http.Request) (any, error) {
	id, err := sessionID(r, "/v1/session/info/")
	if err != nil {
		return nil, err
	}
	result, err := readWithErrorMeta(h.Server, w, r, session.InfoQuery, session.Info{ID: id})
	return h.writeSessions(w, r, result, err)
}

// list handles GET /v1/session/list.
func (h sessionHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := readWithErrorMeta(h.Server, w, r, session.ListQuery, session.List{})
	return h.writeSessions(w, r, result, err)
}

// node handles GET /v1/session/node/NAME.
func (h sessionHandler) node(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/session/node/")
	if name == "" {
		return nil, errMissingNodeName
	}
	result, err := readWithErrorMeta(h.Server, w, r, session.NodeQuery, session.OnNode{Node: name})
	return h.writeSessions(w, r, result, err)
}

func (h sessionHandler) writeSessions(w http.ResponseWriter, r *http.Request, result view.Answer[session.Listing], err error) (any, error) {
	if err != nil {
		return nil, err
	}
	h.checkFiltered(w, r, result.Result)
	return writeResult(h.Server, w, r, result)
}
