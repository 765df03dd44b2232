package config

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// Paid holds the Consul Enterprise keys that Lictor accepts.
type Paid struct {
	Audit             Audit         `config:"audit"`
	Partition         string        `config:"partition"`                   // admin partition of this agent; only "" and "default"
	Segment           string        `config:"segment" debug:"SegmentName"` // network segment of this agent
	Segments          []Segment     `config:"segments" debug:"Segments"`   // network segments of this server
	LicensePath       string        `config:"license_path"`                // ignored; no license is needed
	LicensePollBase   time.Duration `config:"license_poll_base_time"`      // ignored; no license is needed
	LicensePollMax    time.Duration `config:"license_poll_max_time"`       // ignored; no license is needed
	LicenseUpdateBase time.Duration `config:"license_update_base_time"`    // ignored; no license is needed
	LicenseUpdateMax  time.Duration `config:"license_update_max_time"`     // ignored; no license is needed
	Reporting         Reporting     `config:"reporting"`
}

// Audit configures the audit log, which has a JSON record for the start and the end of each request. A reload enables or disables
// it without losing records.
type Audit struct {
	Enabled bool                 `config:"enabled"`     // enable audit logging
	Sink    map[string]AuditSink `config:"sink"`        // audit sinks by name, each with: type, format, path, delivery_guarantee, mode, rotate_bytes, rotate_duration, rotate_max_files, facility
	RPC     bool                 `config:"rpc_enabled"` // ignored; RPCs between agents are not audited
}

// An AuditSink is a destination for the audit log.
type AuditSink struct {
	Type           string        `config:"type"`               // file, or syslog (Lictor only)
	Format         string        `config:"format"`             // json
	Delivery       string        `config:"delivery_guarantee"` // best-effort: requests continue if a write fails
	Path           string        `config:"path"`               // file to write
	Mode           string        `config:"mode"`               // permissions of the file, octal
	RotateBytes    int           `config:"rotate_bytes"`       // size at which the file is rotated; 0 means no limit
	RotateDuration time.Duration `config:"rotate_duration"`    // age at which the file is rotated; 0s is 24h
	RotateMaxFiles int           `config:"rotate_max_files"`   // rotated files to retain; 0 means all
	Facility       string        `config:"facility"`           // facility of syslog; "" is LOCAL0
}

// Permissions returns the file mode, which defaults to 0600.
func (s *AuditSink) Permissions() fs.FileMode {
	mode, err := strconv.ParseUint(s.Mode, 8, 9)
	if err != nil {
		return 0o600
	}
	return fs.FileMode(mode)
}

// Names returns the sink names, sorted.
func (a *Audit) Names() []string { return slices.Sorted(maps.Keys(a.Sink)) }

func (a *Audit) check(r *report) {
	if a.Enabled && len(a.Sink) == 0 {
		r.reject("audit.enabled", "is true, but there is no audit.sink to write to")
	}
	byDestination := map[string]string{}
	for _, name := range a.Names() {
		s := a.Sink[name]
		key := "audit.sink." + name
		s.check(r, key)
		destination := s.Type + " " + filepath.Clean(s.Path)
		if other, ok := byDestination[destination]; ok && s.Type != "" {
			r.reject(key, "has the same destination as audit.sink.%s", other)
		}
		byDestination[destination] = name
	}
}

func (s *AuditSink) check(r *report, key string) {
	switch s.Type {
	case "file":
		if s.Path == "" {
			r.reject(key+".path", "is missing, but a sink of type file needs it")
		}
	case "syslog":
		if s.Path != "" {
			r.reject(key+".path", "is for sinks of type file")
		}
	default:
		r.reject(key+".type", "is %q, but must be file or syslog", s.Type)
	}
	if s.Format != "" && s.Format != "json" {
		r.reject(key+".format", "is %q, but must be json", s.Format)
	}
	if s.Delivery != "" && s.Delivery != "best-effort" {
		r.reject(key+".delivery_guarantee", "is %q, but must be best-effort", s.Delivery)
	}
	if mode, err := strconv.ParseUint(s.Mode, 8, 9); s.Mode != "" && (err != nil || mode&0o200 == 0) {
		r.reject(key+".mode", "is %q, but must be octal permissions that let the owner write, such as 0600", s.Mode)
	}
	atLeast(r, key+".rotate_bytes", s.RotateBytes, 0)
	atLeast(r, key+".rotate_duration", int64(s.RotateDuration), 0)
	atLeast(r, key+".rotate_max_files", s.RotateMaxFiles, 0)
}

// A Segment is a network segment, an isolated part of the LAN gossip pool.
type Segment struct {
	Advertise string `config:"advertise" debug:"Advertise"`      // advertise address of the segment
	Bind      string `config:"bind" debug:"Bind"`                // address to listen on
	Name      string `config:"name" debug:"Name"`                // name of the segment
	Port      int    `config:"port" debug:"Port"`                // gossip port of the segment
	RPC       bool   `config:"rpc_listener" debug:"RPCListener"` // listen for RPC on the segment's address, too
}

// Reporting holds Consul's license reporting keys. Lictor reports nothing.
type Reporting struct {
	License ReportingLicense `config:"license"`
	WAL     WAL              `config:"wal"`
	BoltDB  BoltDB           `config:"boltdb"`

	SnapshotRetention string `config:"snapshot_retention_time"` // ignored; nothing is reported
}

// ReportingLicense is accepted and ignored.
type ReportingLicense struct {
	Enabled bool `config:"enabled"` // ignored; nothing is reported
}
