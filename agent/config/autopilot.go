package config

import "time"

// Autopilot is the initial autopilot configuration. It applies until changed through the API.
type Autopilot struct {
	CleanupDeadServers bool          `config:"cleanup_dead_servers" debug:"AutopilotCleanupDeadServers"`           // remove failed servers once a replacement joins
	LastContact        time.Duration `config:"last_contact_threshold" debug:"AutopilotLastContactThreshold"`       // how long a healthy server may be out of contact
	MaxTrailingLogs    int           `config:"max_trailing_logs" debug:"AutopilotMaxTrailingLogs"`                 // log entries that a healthy server may be behind
	MinQuorum          uint          `config:"min_quorum" debug:"AutopilotMinQuorum"`                              // minimum number of servers that dead server cleanup must leave
	Stabilization      time.Duration `config:"server_stabilization_time" debug:"AutopilotServerStabilizationTime"` // how long a new server must be healthy before it votes
	NoMigration        bool          `config:"disable_upgrade_migration" debug:"AutopilotDisableUpgradeMigration"` // disable upgrade migration, which delays promoting newer servers until they can take over
	ZoneTag            string        `config:"redundancy_zone_tag" debug:"AutopilotRedundancyZoneTag"`             // node_meta key for the redundancy zone; each zone has one voter
	VersionTag         string        `config:"upgrade_version_tag" debug:"AutopilotUpgradeVersionTag"`             // node_meta key for the version used in upgrade migration
}

func defaultAutopilot() Autopilot {
	return Autopilot{CleanupDeadServers: true, LastContact: 200 * ms, MaxTrailingLogs: 250, Stabilization: 10 * time.Second}
}

func (a *Autopilot) check(r *report) {
	atLeast(r, "autopilot.max_trailing_logs", a.MaxTrailingLogs, 0)
}
