package httprule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// These limit the work for one request.
const (
	maxReadings  = 128
	maxPathBytes = 256 << 10 // in all readings of the path
)

var errTooAmbiguous = errors.New("servers could read the request's path or headers in too many ways")

// A reading is one way in which a server could understand a request.
type reading struct {
	pathReading
	headers []headerReading // those that are not read as Request.header returns them
}

// otherReadings combines the readings of the path and of each header that the permissions depend on.
func (p *Permissions) otherReadings(r *Request, asSent reading, plausible step) ([]reading, error) {
	var others []reading
	if p.usesPath {
		paths, err := otherPaths(r.Path, plausible, p.changesRules, min(maxReadings, maxPathBytes/len(r.Path)))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			others = append(others, reading{pathReading: path})
		}
	}
	for _, key := range p.keys {
		values := otherValues(r, key)
		if len(values) == 0 {
			continue
		}
		if (len(others)+1)*(len(values)+1) > maxReadings {
			return nil, errTooAmbiguous
		}
		for _, base := range append([]reading{asSent}, others...) {
			for _, value := range values {
				others = append(others, reading{base.pathReading, append(slices.Clip(base.headers), headerReading{key, value})})
			}
		}
	}
	return others, nil
}

func (as reading) header(key string) (value string, replaced bool) {
	for _, h := range as.headers {
		if h.key == key {
			return h.value, true
		}
	}
	return "", false
}

func (as reading) matchesHeader(r *Request, m headerMatcher) bool {
	switch value, replaced := as.header(m.key); {
	case !replaced:
		return m.matches(r.header(m.key))
	case m.key == authorityHeader:
		return m.matchesHost(value)
	default:
		return m.matches(value, true)
	}
}

// describe omits the values of headers, which can be credentials.
func (as reading) describe() string {
	var parts []string
	if as.steps != 0 {
		parts = append(parts, fmt.Sprintf("the path read as %.200q", as.path))
	}
	for _, h := range as.headers {
		parts = append(parts, "another reading of the header "+h.key)
	}
	return strings.Join(parts, " and ")
}
