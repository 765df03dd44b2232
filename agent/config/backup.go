package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"lictor/internal/snapshot/backup"
)

// Backup configures scheduled snapshots, which the leader takes when local_storage.path or aws_storage.s3_bucket is
// set. Use the same settings on all servers. The keys match those of Consul's snapshot agent.
type Backup struct {
	Snapshot   BackupSchedule `config:"snapshot"`
	Local      BackupLocal    `config:"local_storage"`
	S3         BackupS3       `config:"aws_storage"`
	Azure      map[string]any `config:"azure_blob_storage"` // unsupported storage backend
	Google     map[string]any `config:"google_storage"`     // unsupported storage backend
	HTTPAddr   string         `config:"http_addr"`          // ignored; the leader needs no address
	Token      string         `config:"token"`              // ignored; the leader needs no token
	Datacenter string         `config:"datacenter"`         // ignored; the leader's datacenter is used
	CAFile     string         `config:"ca_file"`            // ignored; the leader needs no address
	CAPath     string         `config:"ca_path"`            // ignored; the leader needs no address
	CertFile   string         `config:"cert_file"`          // ignored; the leader needs no address
	KeyFile    string         `config:"key_file"`           // ignored; the leader needs no address
	ServerName string         `config:"tls_server_name"`    // ignored; the leader needs no address
	License    string         `config:"license_path"`       // ignored; no license is needed
	Login      map[string]any `config:"login"`              // ignored; the leader needs no token
	Log        map[string]any `config:"log"`                // ignored; the agent's log is used
}

// BackupSchedule configures the interval and retention of snapshots.
type BackupSchedule struct {
	Interval    time.Duration `config:"interval"`           // interval between snapshots, preserved across leader changes
	Retain      int           `config:"retain"`             // number of this cluster's snapshots to retain
	MaxAge      time.Duration `config:"max_age"`            // age of the last successful snapshot at which the check turns critical; 0s means three intervals (Lictor only)
	MaxFailures int           `config:"max_failures"`       // consecutive failures before the check turns critical; the first causes a warning
	Service     string        `config:"service"`            // service that the backup check is registered under; "" for none
	Stale       bool          `config:"stale"`              // ignored; snapshots always contain the latest state
	Deregister  string        `config:"deregister_after"`   // ignored; the service moves with the leader
	LockKey     string        `config:"lock_key"`           // ignored; the leader needs no lock
	Scratch     string        `config:"local_scratch_path"` // ignored; no scratch files are written
}

// BackupLocal configures a directory as the snapshot destination.
type BackupLocal struct {
	Path string `config:"path"` // existing directory for snapshots, preferably shared by all servers
}

// BackupS3 configures an S3-compatible bucket as the snapshot destination.
type BackupS3 struct {
	AccessKey string `config:"access_key_id"`             // access key ID; if empty, environment or instance credentials are used
	SecretKey string `config:"secret_access_key"`         // secret access key; redacted in output
	Region    string `config:"s3_region"`                 // region of the bucket
	Bucket    string `config:"s3_bucket"`                 // name of the bucket
	Prefix    string `config:"s3_key_prefix"`             // object key prefix, joined to the snapshot name with a slash
	Static    string `config:"s3_static_snapshot_name"`   // fixed object name, overwritten once each new snapshot is verified; retain does not apply
	Endpoint  string `config:"s3_endpoint"`               // host or URL of an S3-compatible service
	CAFile    string `config:"s3_ca_file"`                // PEM CA bundle for the endpoint; "" uses the system roots (Lictor only)
	Encrypt   bool   `config:"s3_server_side_encryption"` // enable server-side encryption
	KMS       bool   `config:"s3_enable_kms"`             // use KMS for server-side encryption
	KMSKey    string `config:"s3_kms_key"`                // KMS key ID
	PathStyle bool   `config:"s3_force_path_style"`       // use path-style bucket addressing (Lictor only)
	HostStyle bool   `config:"s3_force_host_style"`       // put the bucket in the host name for any s3_endpoint, unless s3_force_path_style is set (Lictor only)
}

func defaultBackup() Backup {
	return Backup{Snapshot: BackupSchedule{Interval: time.Hour, Retain: 30, MaxFailures: 3, Service: "consul-snapshot"}, S3: BackupS3{Prefix: "consul-snapshot"}}
}

// Enabled reports whether scheduled snapshots are configured.
func (b *Backup) Enabled() bool { return b.Local.Path != "" || b.S3.Bucket != "" }

// Destination describes where snapshots are stored, without secrets.
func (b *Backup) Destination() string {
	if b.Local.Path != "" {
		return "directory " + b.Local.Path
	}
	host, _, _ := backup.SplitEndpoint(b.S3.Endpoint) // already validated
	description := fmt.Sprintf("bucket %s at %s", b.S3.Bucket, host)
	if prefix := strings.Trim(b.S3.Prefix, "/"); prefix != "" {
		description += " under " + prefix + "/"
	}
	return description
}

func (b *Backup) check(r *report, server bool) {
	const unsupported = "is not supported, so no backup would be taken: set snapshot_agent.local_storage or snapshot_agent.aws_storage, or remove it"
	if server && !b.Enabled() && len(b.Azure) > 0 {
		r.reject("snapshot_agent.azure_blob_storage", unsupported)
	}
	if server && !b.Enabled() && len(b.Google) > 0 {
		r.reject("snapshot_agent.google_storage", unsupported)
	}
	s := &b.Snapshot
	if s.Interval < time.Second {
		r.reject("snapshot_agent.snapshot.interval", "is %s, but must be 1s or more", s.Interval)
	}
	atLeast(r, "snapshot_agent.snapshot.retain", s.Retain, 1)
	atLeast(r, "snapshot_agent.snapshot.max_failures", s.MaxFailures, 1)
	if s.MaxAge != 0 && s.MaxAge <= s.Interval {
		r.reject("snapshot_agent.snapshot.max_age", "is %s, but must be 0s or more than snapshot_agent.snapshot.interval, %s", s.MaxAge, s.Interval)
	}
	if s.Service == "consul" || strings.Contains(s.Service, "\x00") {
		r.reject("snapshot_agent.snapshot.service", "is %q, but must not be the servers' own service", s.Service)
	}
	if b.Local.Path != "" && b.S3.Bucket != "" {
		r.reject("snapshot_agent.aws_storage.s3_bucket", "cannot be used together with snapshot_agent.local_storage.path")
	}
	if b.Local.Path != "" && !filepath.IsAbs(b.Local.Path) {
		r.reject("snapshot_agent.local_storage.path", "is %q, but must begin with a slash", b.Local.Path)
	}
	b.S3.check(r)
}

func (s *BackupS3) check(r *report) {
	_, secure, err := backup.SplitEndpoint(s.Endpoint)
	switch {
	case err != nil:
		r.reject("snapshot_agent.aws_storage.s3_endpoint", "%s", err)
	case s.CAFile != "" && !secure:
		r.reject("snapshot_agent.aws_storage.s3_ca_file", "requires an HTTPS s3_endpoint")
	}
	if (s.AccessKey == "") != (s.SecretKey == "") {
		r.reject("snapshot_agent.aws_storage.access_key_id", "and secret_access_key must be set together")
	}
	if strings.Contains(s.Static, "/") {
		r.reject("snapshot_agent.aws_storage.s3_static_snapshot_name", "is %q, but must not contain a slash: use s3_key_prefix for the path", s.Static)
	}
	if s.KMS && s.KMSKey == "" {
		r.reject("snapshot_agent.aws_storage.s3_enable_kms", "needs s3_kms_key")
	}
	if s.Bucket == "" && (s.AccessKey != "" || s.Endpoint != "" || s.CAFile != "" || s.Static != "") {
		r.reject("snapshot_agent.aws_storage", "needs s3_bucket")
	}
}
