// Package monitoring embeds the Prometheus files of this directory, for lictor init and lictor cluster prometheus.
package monitoring

import _ "embed"

// Prometheus is the scrape configuration.
//
//go:embed prometheus.yaml
var Prometheus string

// Alerts is the alert rule file.
//
//go:embed alerts.yaml
var Alerts string
