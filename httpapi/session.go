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
	"lictor/internal/session"
	"lictor/internal/view"
)

// What a session is made with if the request does not say.
const defaultLockDelay = 15 * time.Second

// shortestLockDelay is the duration below which a lock delay is taken as a number of seconds, as older clients send it.
const shortestLockDelay = time.Microsecond

var errMissingSession = badRequest("Missing session")

// sessionHandler serves /v1/session.
type sessionHandler struct{ *Server }

// create handles PUT /v1/session/create. The body may be empty.
func (h sessionHandler) create(_ http.ResponseWriter, r *http.Request) (any, error) {
	c := session.Create{Session: session.Session{Node: h.Node, NodeChecks: session.CheckIDs{catalog.SerfHealth}, LockDelay: defaultLockDelay}}
	if err := decodeSession(r, &c.Session); err != nil {
		return nil, err
	}
	id, err := call(h.Server, r, session.CreateMethod, &c)
	if err != nil {
		return nil, err
	}
	return struct{ ID string }{id}, nil
}

// decodeSession reads what a new session is to be over its defaults. Fields that are not known are left out.
func decodeSession(r *http.Request, into *session.Session) error {
	if r.ContentLength > maxBody {
		return bodyTooLarge()
	}
	type Alias session.Session // without its methods; messages name it
	form := struct {
		Checks    []string
		LockDelay *lockDelay
		*Alias
	}{Alias: (*Alias)(into)}
	var body json.RawMessage
	limited := &io.LimitedReader{R: r.Body, N: maxBody + 1}
	err := newBodyDecoder(limited).Decode(&body)
	if err == nil {
		err = json.Unmarshal(body, &form)
	}
	switch {
	case err != nil && limited.N <= 0:
		return bodyTooLarge()
	case errors.Is(err, io.EOF): // no body
		return nil
	case err != nil:
		return badRequest("Request decode failed: " + wordDecodeError(err, nil))
	}
	if form.LockDelay != nil {
		into.LockDelay = time.Duration(*form.LockDelay)
	}
	var present struct{ Checks, NodeChecks json.RawMessage } // distinguishes null from absent
	if err := json.Unmarshal(body, &present); err != nil {
		return badRequest("Request decode failed: " + err.Error())
	}
	into.Checks = form.Checks
	switch {
	case present.Checks == nil:
		into.NullNodeChecks = into.NodeChecks == nil
	case form.Checks == nil && present.NodeChecks != nil: // null removes the default check, not explicit ones
	case len(into.Checks) == 0:
		into.NodeChecks = nil
	case slices.Equal(into.Checks, []string{catalog.SerfHealth}) && slices.Equal(into.NodeChecks, into.Checks): // a duplicate
		into.Checks = nil
	}
	return nil
}

// A lockDelay is read from a string in Go's notation or a number. What is less than a microsecond, negative ones
// included, is taken as that many seconds; negative ones end no earlier for it.
type lockDelay time.Duration

// UnmarshalJSON reads a lock delay.
func (d *lockDelay) UnmarshalJSON(b []byte) error {
	if err := (*catalog.Duration)(d).UnmarshalJSON(b); err != nil {
		return err
	}
	if *d < lockDelay(shortestLockDelay) {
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
	answer, err := readAlways(h.Server, w, r, session.InfoQuery, session.Info{ID: id})
	return h.sessions(w, r, answer, err)
}

// list handles GET /v1/session/list.
func (h sessionHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	answer, err := readAlways(h.Server, w, r, session.ListQuery, session.List{})
	return h.sessions(w, r, answer, err)
}

// node handles GET /v1/session/node/NAME.
func (h sessionHandler) node(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/session/node/")
	if name == "" {
		return nil, errMissingNodeName
	}
	answer, err := readAlways(h.Server, w, r, session.NodeQuery, session.OnNode{Node: name})
	return h.sessions(w, r, answer, err)
}

func (h sessionHandler) sessions(w http.ResponseWriter, r *http.Request, answer view.Answer[session.Listing], err error) (any, error) {
	if err != nil {
		return nil, err
	}
	if answer.Value().Filtered {
		markFiltered(w, r)
	}
	return writeAnswer(h.Server, w, r, answer)
}
