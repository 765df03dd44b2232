package reason

import "cmp"

// The headers of an HTTP error response.
const (
	kindHeader    = "X-Lictor-Error-Reason"
	subjectHeader = "X-Lictor-Error-Subject"
)

// A Header is an http.Header.
type Header interface {
	Get(name string) string
	Set(name, value string)
}

// SetHeader adds a reason to an HTTP error response. An empty kind is sent as Other.
func SetHeader(h Header, kind Kind, subject string) {
	h.Set(kindHeader, string(cmp.Or(kind, Other)))
	if subject != "" {
		h.Set(subjectHeader, subject)
	}
}

// FromResponse returns the reason of an HTTP error response. It examines the body only if the header is missing.
func FromResponse(h Header, body string) (kind Kind, subject string) {
	if sent := h.Get(kindHeader); sent != "" {
		return Kind(sent), h.Get(subjectHeader)
	}
	return fromBody(body)
}
