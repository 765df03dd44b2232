package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"lictor/catalog"
	"lictor/internal/foundation/decoding"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// decodeIntention decodes an intention from the request body. It ignores unknown fields, but rejects other partitions.
func decodeIntention(r *http.Request) (*configentry.Intention, error) {
	if r.ContentLength > maxBody {
		return nil, bodyTooLarge()
	}
	limited := &io.LimitedReader{R: r.Body, N: maxBody + 1}
	i := &configentry.Intention{}
	var body json.RawMessage
	var tenancy configentry.IntentionTenancy
	err := newRuleDecoder(limited).Decode(&body)
	if err == nil {
		err = cmp.Or(decoding.Unmarshal(body, i), decoding.Unmarshal(body, &tenancy))
	}
	switch {
	case err != nil && limited.N <= 0:
		return nil, bodyTooLarge()
	case err != nil:
		return nil, fmt.Errorf("Failed to decode request body: %w", err)
	}
	tenancy.SourceNS, tenancy.DestinationNS = "", "" // checked by configentry.Legacy, or replaced by those in the URL
	if err := tenancy.Validate(); err != nil {
		return nil, badRequest(err.Error())
	}
	return i, nil
}

// intentionHandler serves /v1/connect/intentions.
type intentionHandler struct{ *Server }

// apply writes an intention change and returns its ID. Like all config entries, it applies to every datacenter.
func (h intentionHandler) apply(r *http.Request, c *configentry.ChangeIntention) (string, error) {
	hdr := rpcHeader(r)
	hdr.Datacenter = ""
	return c.Send(r.Context(), h.Caller, hdr)
}

// create handles POST /v1/connect/intentions.
func (h intentionHandler) create(_ http.ResponseWriter, r *http.Request) (any, error) {
	i, err := decodeIntention(r)
	if err != nil {
		return nil, err
	}
	if i.ID != "" {
		return nil, rpc.Errorf(rpc.Internal, "ID must be empty when creating a new intention")
	}
	i.ID = uuid.NewString()
	return h.writeLegacy(r, i, configentry.CreateIntention)
}

func (h intentionHandler) writeLegacy(r *http.Request, i *configentry.Intention, verb string) (any, error) {
	c, err := configentry.Legacy(i, verb)
	if err != nil {
		return nil, err
	}
	id, err := h.apply(r, c)
	if err != nil {
		return nil, err
	}
	return createdID{id}, nil
}

func intentionID(r *http.Request) string {
	return strings.TrimPrefix(r.URL.Path, "/v1/connect/intentions/")
}

// update handles PUT /v1/connect/intentions/ID.
func (h intentionHandler) update(_ http.ResponseWriter, r *http.Request) (any, error) {
	i, err := decodeIntention(r)
	if err != nil {
		return nil, err
	}
	i.ID = intentionID(r)
	return h.writeLegacy(r, i, configentry.UpdateIntention)
}

// delete handles DELETE /v1/connect/intentions/ID.
func (h intentionHandler) delete(_ http.ResponseWriter, r *http.Request) (any, error) {
	_, err := h.apply(r, &configentry.ChangeIntention{Verb: configentry.DeleteIntention, ID: intentionID(r)})
	return err == nil, err
}

// list handles GET /v1/connect/intentions.
func (h intentionHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := read(h.Server, w, r, configentry.ListIntentionsQuery, configentry.ListIntentions{Filter: parameters(r).Get("filter")})
	if err != nil {
		writeMeta(w.Header(), 0, state.ReadMeta{})
		return nil, err
	}
	if list := result.Value(); list.Filtered {
		h.filteredByACLs(w, r, list.Text == "[]" && !hasFilter(r))
	}
	return writeResult(h.Server, w, r, result)
}

// read handles GET /v1/connect/intentions/ID.
func (h intentionHandler) read(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.readOne(w, r, configentry.OneIntention{ID: intentionID(r)})
}

// readOne returns one intention without query metadata headers, as Consul does.
func (h intentionHandler) readOne(w http.ResponseWriter, r *http.Request, q configentry.OneIntention) (any, error) {
	result, err := readWithoutMeta(h.Server, r, configentry.OneIntentionQuery, q)
	if err != nil {
		return nil, err
	}
	if result.Value().Text == "" {
		return nil, &statusError{http.StatusNotFound, "Intention not found"}
	}
	return writeResult(h.Server, w, r, result)
}

// readWithoutMeta runs a query without setting query metadata headers.
func readWithoutMeta[A comparable, R any](s *Server, r *http.Request, q query[A, R], args A) (view.Answer[R], error) {
	opts, err := readOptions(r)
	if err != nil {
		return view.Answer[R]{}, err
	}
	return view.Read(r.Context(), s.Views, q, opts, args)
}

// parseSourceDestination parses ?source and ?destination. The source may have the form peer:PEER/SERVICE.
func parseSourceDestination(r *http.Request) (source, peer, destination string, err error) {
	q := parameters(r)
	for _, param := range []struct {
		name string
		into *string
	}{{"source", &source}, {"destination", &destination}} {
		text := q.Get(param.name)
		if text == "" {
			return "", "", "", rpc.Errorf(rpc.Internal, "required query parameter '%s' not set", param.name)
		}
		if rest, ok := strings.CutPrefix(text, "peer:"); ok && param.name == "source" {
			if peer, text, ok = strings.Cut(rest, "/"); !ok {
				return "", "", "", rpc.Errorf(rpc.Internal, "source %q must be peer:PEER/SERVICE", q.Get(param.name))
			}
		}
		if *param.into, err = parseServiceName(text); err != nil {
			return "", "", "", rpc.Errorf(rpc.Internal, "%s: %v", param.name, err)
		}
	}
	return source, peer, destination, nil
}

// parseServiceName parses [[PARTITION/]NAMESPACE/]NAME. The partition and namespace must be "default".
func parseServiceName(text string) (string, error) {
	parts := strings.Split(text, "/")
	for _, p := range parts[:len(parts)-1] {
		if p != "default" {
			return "", fmt.Errorf("%q: namespaces and partitions are a Consul Enterprise feature", text)
		}
	}
	if name := parts[len(parts)-1]; name != "" && len(parts) <= 3 {
		return name, nil
	}
	return "", fmt.Errorf("%q is not a valid service name", text)
}

// readExact handles GET /v1/connect/intentions/exact.
func (h intentionHandler) readExact(w http.ResponseWriter, r *http.Request) (any, error) {
	source, peer, destination, err := parseSourceDestination(r)
	if err != nil {
		return nil, err
	}
	return h.readOne(w, r, configentry.OneIntention{Source: source, Peer: peer, Destination: destination})
}

// upsert handles PUT /v1/connect/intentions/exact.
func (h intentionHandler) upsert(_ http.ResponseWriter, r *http.Request) (any, error) {
	source, peer, destination, err := parseSourceDestination(r)
	if err != nil {
		return nil, err
	}
	i, err := decodeIntention(r)
	if err != nil {
		return nil, err
	}
	i.SourceName, i.SourcePeer, i.DestinationName = source, peer, destination
	return h.writeExact(r, i, configentry.UpsertIntention)
}

// deleteExact handles DELETE /v1/connect/intentions/exact.
func (h intentionHandler) deleteExact(_ http.ResponseWriter, r *http.Request) (any, error) {
	source, peer, destination, err := parseSourceDestination(r)
	if err != nil {
		return nil, err
	}
	return h.writeExact(r, &configentry.Intention{SourceName: source, SourcePeer: peer, DestinationName: destination}, configentry.DeleteIntention)
}

func (h intentionHandler) writeExact(r *http.Request, i *configentry.Intention, verb string) (any, error) {
	c, err := configentry.Exact(i, verb)
	if err != nil {
		return nil, err
	}
	_, err = h.apply(r, c)
	return err == nil, err
}

// match handles GET /v1/connect/intentions/match.
func (h intentionHandler) match(w http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	by, names := q.Get("by"), q["name"]
	switch {
	case by == "":
		return nil, rpc.Errorf(rpc.Internal, "required query parameter 'by' not set")
	case by != "source" && by != "destination":
		return nil, rpc.Errorf(rpc.Internal, "'by' parameter must be one of 'source' or 'destination'")
	case len(names) == 0:
		return nil, rpc.Errorf(rpc.Internal, "required query parameter 'name' not set")
	case len(names) > configentry.MaxMatchNames:
		return nil, badRequest(fmt.Sprintf("parameter 'name' is given %d times: at most %d are allowed", len(names), configentry.MaxMatchNames))
	}
	match := configentry.Match{Source: by == "source"}
	services := make([]string, len(names))
	for i, name := range names {
		var err error
		if services[i], err = parseServiceName(name); err != nil {
			return nil, rpc.Errorf(rpc.Internal, "name: %v", err)
		}
	}
	match.Names = catalog.ListOf(services...)
	markCacheable(w, r)
	return serveCatalogQuery(h.Server, w, r, configentry.MatchQuery, match)
}

// check handles GET /v1/connect/intentions/check.
func (h intentionHandler) check(_ http.ResponseWriter, r *http.Request) (any, error) {
	source, _, destination, err := parseSourceDestination(r)
	if err != nil {
		return nil, err
	}
	if kind := parameters(r).Get("source-type"); kind != "" && kind != "consul" {
		return nil, rpc.Errorf(rpc.Internal, "unsupported SourceType: %q", kind)
	}
	result, err := readWithoutMeta(h.Server, r, configentry.CheckQuery, configentry.CheckCall{Source: source, Destination: destination})
	if err != nil {
		return nil, err
	}
	return intentionCheck{result.Value().Allowed}, nil
}
