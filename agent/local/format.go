package local

import (
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"lictor/catalog"
)

// Registration files are written in Consul's format, so that either product can run on a client's data directory. The format
// of Lictor ef655cd is read too.

// A record is the content of a registration file.
type record interface {
	// id returns the service or check ID, or "" if required fields are missing.
	id() string
}

// A serviceFile is a file in services. The service's checks and sidecar have their own files.
type serviceFile struct {
	Token                      string
	Service                    *storedService
	Source                     Source
	LocallyRegisteredAsSidecar bool   `json:",omitempty"`
	SidecarOf                  string `json:",omitempty"` // ef655cd only
}

func newServiceFile(d *catalog.ServiceDefinition, token, parent string) *serviceFile {
	return &serviceFile{Token: token, Service: &storedService{*d}, Source: API, LocallyRegisteredAsSidecar: parent != ""}
}

func (f serviceFile) id() string {
	if f.Service == nil || f.Service.Name == "" {
		return ""
	}
	return f.Service.Identity()
}

// parent returns the ID of the service that defined this one as its sidecar, or "".
func (f serviceFile) parent() string {
	if id, ok := strings.CutSuffix(f.id(), sidecarID("")); ok && f.LocallyRegisteredAsSidecar {
		return id
	}
	return f.SidecarOf
}

// A storedService is a service definition that is encoded as a catalog row.
type storedService struct{ catalog.ServiceDefinition }

// MarshalJSON adds Name, which Consul ignores. Without it, ef655cd would quarantine the file after a downgrade.
func (s *storedService) MarshalJSON() ([]byte, error) {
	type proxy struct {
		catalog.Proxy
		Mode string `json:",omitempty"` // Consul 1.7 skips a service whose proxy has an unknown field
	}
	row := s.Instance("")
	return json.Marshal(struct {
		*catalog.Instance
		Proxy proxy
		Name  string
	}{row, proxy{row.Proxy, row.Proxy.Mode}, s.Name})
}

// UnmarshalJSON reads a catalog row or a definition.
func (s *storedService) UnmarshalJSON(b []byte) error {
	row := struct {
		*catalog.ServiceDefinition
		Service string
	}{ServiceDefinition: &s.ServiceDefinition}
	if err := json.Unmarshal(b, &row); err != nil {
		return err
	}
	s.Name = cmp.Or(row.Service, s.Name)
	if s.Proxy != nil && reflect.ValueOf(*s.Proxy).IsZero() {
		s.Proxy = nil
	}
	return nil
}

// A checkFile is a file in checks.
type checkFile struct {
	Check   *catalog.Check
	ChkType *storedCheck // nil for maintenance mode
	Token   string
	Source  Source

	DisplacedFrom string `json:",omitempty"` // see check.displacedFrom; Consul ignores it
	Follows       string `json:",omitempty"` // see check.follows; likewise
}

// check returns the stored check, which shares the file's row.
func (f checkFile) check() *check {
	c := &check{def: f.definition(), row: f.Check, displacedFrom: f.DisplacedFrom, follows: f.Follows}
	c.source, c.token = API, f.Token
	return c
}

// file returns the content of the check's file.
func (c *check) file() *checkFile {
	f := newCheckFile(c.def, c.row, c.token)
	f.DisplacedFrom, f.Follows = c.displacedFrom, c.follows
	return f
}

func newCheckFile(d *catalog.CheckDefinition, row *catalog.Check, token string) *checkFile {
	if row.Type == maintenanceType {
		return &checkFile{Check: row, Token: token, Source: File}
	}
	return &checkFile{Check: row, ChkType: &storedCheck{*d}, Token: token, Source: API}
}

func (f checkFile) id() string {
	if f.Check == nil || f.Check.Name == "" || f.ChkType == nil && f.Check.Type != maintenanceType {
		return ""
	}
	return f.Check.CheckID
}

// definition returns the check's definition, including the fields that are stored only in its row.
func (f checkFile) definition() *catalog.CheckDefinition {
	var d catalog.CheckDefinition
	if f.ChkType != nil {
		d = f.ChkType.CheckDefinition
	}
	d.ID, d.CheckID, d.Name, d.ServiceID = f.Check.CheckID, "", f.Check.Name, f.Check.ServiceID
	if d.H2PING == "" {
		d.H2PingUseTLS = nil
	}
	return &d
}

// A storedCheck is a check definition with Consul's on-disk encoding.
type storedCheck struct{ catalog.CheckDefinition }

// MarshalJSON writes durations in nanoseconds and makes the default of H2PingUseTLS explicit.
func (s *storedCheck) MarshalJSON() ([]byte, error) {
	d := s.CheckDefinition
	d.CheckID, d.ID, d.ServiceID, d.Token = d.ID, "", "", ""
	if d.H2PING != "" && d.H2PingUseTLS == nil {
		d.H2PingUseTLS = new(true)
	}
	return json.Marshal(struct {
		catalog.CheckDefinition
		Interval, Timeout, TTL, DeregisterCriticalServiceAfter int64
	}{d, int64(d.Interval), int64(d.Timeout), int64(d.TTL), int64(d.DeregisterCriticalServiceAfter)})
}

// A stateFile is a file in checks/state.
type stateFile struct {
	CheckID string
	Output  string
	Status  string
	Expires int64 // Unix time in seconds; ef655cd wrote milliseconds

	ttl time.Duration // the check's; not stored
}

func (f stateFile) id() string { return f.CheckID }

func (f stateFile) expiry() time.Time {
	const minMillis = 1e11 // the year 1973 in milliseconds, 5138 in seconds
	if f.Expires >= minMillis {
		return time.UnixMilli(f.Expires)
	}
	return time.Unix(f.Expires, 0)
}
