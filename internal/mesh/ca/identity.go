package ca

import (
	"net/url"
	"strings"
)

// ServiceID returns the SPIFFE ID of a service.
func ServiceID(domain, datacenter, service string) *url.URL {
	const prefix = "/ns/default/dc/"
	return &url.URL{Scheme: "spiffe", Host: domain, Path: prefix + datacenter + "/svc/" + service,
		RawPath: prefix + url.PathEscape(datacenter) + "/svc/" + url.PathEscape(service)}
}

// ServiceOf returns the service name in a SPIFFE ID, or "" if id is not a valid service ID.
func ServiceOf(id string) string {
	u, err := url.Parse(id)
	if err != nil || u.Scheme != "spiffe" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return ""
	}
	parts := strings.Split(u.EscapedPath(), "/")
	if len(parts) != 7 || parts[0] != "" || parts[1] != "ns" || parts[2] != "default" || parts[3] != "dc" || parts[4] == "" || parts[5] != "svc" {
		return ""
	}
	name, err := url.PathUnescape(parts[6])
	if err != nil {
		return ""
	}
	return name
}
