package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"lictor/internal/inputlimit"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/internal/view/gzipchunk"
	"lictor/internal/view/rowset"
)

type query[A comparable, R any] = rpc.Query[A, R]

// Values of headers that are shared by all answers and never changed.
var (
	jsonType      = []string{"application/json"}
	isTrue        = []string{"true"}
	isFalse       = []string{"false"}
	zero          = []string{"0"}
	blockingQuery = []string{"blocking-query"}
)

// writeMeta writes the headers that tell how fresh an answer is.
func writeMeta(h http.Header, index uint64, meta state.ReadMeta) {
	h["X-Consul-Index"] = []string{strconv.FormatUint(max(index, 1), 10)}
	h["X-Consul-Query-Backend"] = blockingQuery
	h["X-Consul-Knownleader"] = isTrue
	if !meta.KnownLeader {
		h["X-Consul-Knownleader"] = isFalse
	}
	h["X-Consul-Lastcontact"] = zero
	if meta.LastContact > 0 {
		h["X-Consul-Lastcontact"] = []string{strconv.FormatInt(meta.LastContact.Milliseconds(), 10)}
		if h["Age"] != nil { // a cache hit
			h["Age"] = []string{strconv.Itoa(int(meta.LastContact.Seconds()))}
		}
	}
}

// writeAnswer writes the encoding that all who ask the same share.
func writeAnswer[R any](s *Server, w http.ResponseWriter, r *http.Request, answer view.Answer[R]) (any, error) {
	if s.TranslateWAN && s.useWAN(parameters(r).Get("dc")) { // parse the query string only if needed
		if value := withWANAddresses(answer.Value()); value != nil {
			s.writeJSON(w, r, value)
			return written, nil
		}
	}
	if !wantsPretty(r) {
		return written, streamResult(w, r, answer.Result)
	}
	body, err := answer.JSON()
	if err != nil {
		return nil, err
	}
	s.writeBody(w, r, body)
	return written, nil
}

// streamResult writes a result from its cached encodings, a large one in parts. It returns an error only before the first.
func streamResult(w http.ResponseWriter, r *http.Request, result *view.Result) error {
	started := false
	err := result.WriteJSON(gzipchunk.Accepted(r.Header), func(part rowset.Part) error {
		if !started {
			started = true
			w.Header()["Content-Type"] = jsonType
			describeBody(w.Header(), part)
		}
		_, err := w.Write(part.Data)
		return err
	})
	if started { // a truncated body is not valid JSON, so the client notices
		return nil
	}
	return err
}

// describeBody sets the headers that depend on the first part of a body.
func describeBody(h http.Header, first rowset.Part) {
	if first.Last {
		h["Content-Length"] = []string{strconv.Itoa(len(first.Data))}
	}
	if first.Gzip {
		h["Content-Encoding"] = []string{"gzip"}
		h["Vary"] = []string{"Accept-Encoding"}
	}
}

func wantsPretty(r *http.Request) bool {
	return strings.Contains(r.URL.RawQuery, "pretty") && parameters(r).Has("pretty")
}

// writeJSON encodes a value and writes it.
func (s *Server) writeJSON(w http.ResponseWriter, r *http.Request, value any) {
	if yes, ok := value.(bool); ok { // what most writes answer
		s.writeBody(w, r, strconv.AppendBool(nil, yes))
		return
	}
	body, err := json.Marshal(value)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	s.writeBody(w, r, body)
}

// writeBody writes an encoded JSON body, indented if the request asks for it.
func (s *Server) writeBody(w http.ResponseWriter, r *http.Request, body []byte) {
	if wantsPretty(r) {
		body = append(slices.Clip(inputlimit.Indent(body)), '\n') // body may be shared
	}
	w.Header()["Content-Type"] = jsonType
	send(w, r, body)
}

// send writes a body, compressed if it is large and the client accepts gzip.
func send(w http.ResponseWriter, r *http.Request, body []byte) {
	part := rowset.Part{Data: body, Last: true, Gzip: len(body) >= gzipchunk.Threshold && gzipchunk.Accepted(r.Header)}
	if part.Gzip {
		part.Data = gzipchunk.Encode(body)
	}
	describeBody(w.Header(), part)
	w.Write(part.Data)
}
