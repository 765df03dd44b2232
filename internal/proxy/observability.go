package proxy

import (
	"cmp"
	"errors"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/observe"
)

// observeSettings returns the metrics and access log settings of a registered proxy. One without a registration has only its
// flags, so that central configuration cannot write to the files of a user who runs it as a client.
//
// It fails only until the first query ends: traffic does not depend on these settings.
func (p *proxy) observeSettings(s *Settings) (observe.Settings, error) {
	if p.Static != nil {
		return observe.Settings{}, nil
	}
	// Consul omits AccessLogs from the registration, also those that it merged from proxy-defaults.
	defaults, err := query[struct{ AccessLogs catalog.AccessLogs }]{path: "/v1/config/proxy-defaults/global", optional: true}.latest(p.watches)
	if errors.Is(err, errLoading) {
		return observe.Settings{}, err
	}
	return observe.Settings{PrometheusAddr: s.Config.EnvoyPrometheusBindAddr, AccessLogs: cmp.Or(s.AccessLogs, configentry.OrZero(defaults).AccessLogs)}, nil
}
