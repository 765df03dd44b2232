package dnsserver

import "time"

// Defaults returns Consul's default settings.
func Defaults() Settings {
	return Settings{
		AllowStale:      true,
		MaxStale:        87600 * time.Hour,
		UDPAnswerLimit:  3,
		NodeMetaTXT:     true,
		SOA:             SOA{Refresh: 3600, Retry: 600, Expire: 86400},
		RecursorTimeout: 2 * time.Second,
	}
}
