// Package monitoring embeds the Prometheus files of this directory, which lictor init copies into a cluster directory.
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
