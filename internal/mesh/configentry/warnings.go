package configentry

import (
	"encoding/base64"
	"encoding/json"
	"slices"
)

// warnings lists settings of a valid entry that are accepted for compatibility but are probably mistakes, or have no effect.
func warnings(name string, c Content) (w errorList) {
	switch c := c.(type) {
	case *ProxySettings:
		w = modeWarnings(c.Mode, c.MeshGateway)
		if err := checkKeyTypes(c.Config); err != nil {
			w.addf("invalid Config: %v", err)
		}
	case *ServiceSettings:
		return append(modeWarnings(c.Mode, c.MeshGateway), c.UpstreamConfig.warnings()...)
	case *Router:
		for _, r := range c.Routes {
			if d := r.Destination; d != nil {
				w = append(w, headerWarnings(d.RequestHeaders, d.ResponseHeaders)...)
			}
		}
	case *Ingress:
		for _, l := range c.Listeners {
			for _, s := range l.Services {
				w = append(w, headerWarnings(s.RequestHeaders, s.ResponseHeaders)...)
			}
		}
	case *Resolver:
		if name == wildcard && (len(c.Subsets) > 0 || c.Redirect != nil || len(c.Failover) > 0) {
			w.addf("Subsets, Redirect and Failover of a wildcard resolver do not apply to other services")
		}
		if b := c.LoadBalancer; b != nil && slices.ContainsFunc(b.HashPolicies, func(h HashPolicy) bool { return !h.SourceIP && h.Field == "" }) {
			w.addf("a hash policy sets neither Field nor SourceIP")
		}
	case *Provider:
		return c.JSONWebKeySet.warnings()
	}
	return w
}

func (k KeySet) warnings() (w errorList) {
	if l := k.Local; l != nil && l.JWKS != "" {
		if plain, err := base64.StdEncoding.DecodeString(l.JWKS); err != nil || !json.Valid(plain) {
			w.addf("JWKS does not decode to JSON")
		}
	}
	if cluster := OrZero(k.Remote).JWKSCluster; OrZero(OrZero(cluster).TLSCertificates).CaCertificateProviderInstance != nil {
		w.addf("CaCertificateProviderInstance is ignored, so the system roots verify the JWKS server: set TrustedCA for a private CA")
	}
	return w
}

func modeWarnings(proxy string, gateway MeshMode) (w errorList) {
	if !slices.Contains([]string{"", "direct", "transparent"}, proxy) {
		w.addf("unknown Mode %.64q", proxy)
	}
	if !slices.Contains([]string{"", "none", "local", "remote"}, gateway.Mode) {
		w.addf("unknown MeshGateway.Mode %.64q", gateway.Mode)
	}
	return w
}

func (u *Upstreams) warnings() (w errorList) {
	if u == nil {
		return nil
	}
	seen := map[[2]string]bool{}
	for _, o := range append([]*Upstream{u.Defaults}, u.Overrides...) {
		if o == nil {
			continue
		}
		id := [2]string{o.Name, o.Peer}
		if seen[id] {
			w.addf("duplicate upstream override %.64q", o.Name)
		}
		seen[id] = true
		if !slices.Contains(protocols, o.Protocol) {
			w.addf("unknown upstream protocol %.64q", o.Protocol)
		}
		if o.ConnectTimeoutMs < 0 {
			w.addf("negative upstream ConnectTimeoutMs")
		}
		w = append(w, modeWarnings("", o.MeshGateway)...)
	}
	return w
}

func headerWarnings(all ...*HeaderChanges) errorList {
	for _, h := range all {
		if h != nil && slices.Contains(slices.Concat(sortedKeys(h.Add), sortedKeys(h.Set), h.Remove), "") {
			return errorList{"a header modifier has an empty header name"}
		}
	}
	return nil
}
