package top

//go:generate go tool msgp -o report_gen.go -tests=false -io=false

// A Query selects the rows of a Report.
type Query struct {
	Sort  string // requests, writes, bytes or blocking; "" is requests
	Limit int    // rows per table; 0 is DefaultLimit
	// Local asks for the counts of the receiving server alone, with up to maxServerRows rows whatever the Limit.
	Local bool
}

// A Report lists the heaviest names of each dimension, heaviest first.
type Report struct {
	WindowSeconds int
	Servers       []Server `msg:"Servers,allownil"`
	Tokens        []Row    `msg:"Tokens,allownil"`
	Sources       []Row    `msg:"Sources,allownil"`
	Agents        []Row    `msg:"Agents,allownil"`
	Operations    []Row    `msg:"Operations,allownil"`
	KeyPrefixes   []Row    `msg:"KeyPrefixes,allownil"`
	Services      []Row    `msg:"Services,allownil"`
	Total         Row
	Queued        []Backlog `msg:"Queued,allownil"` // the callers whose work waits now, most requests first
	TotalQueued   int       // requests that wait now, including those beyond the limit of rows
}

// A Backlog is the work of one caller that waits on one server.
type Backlog struct {
	Server        string
	Token         string // the accessor ID
	Description   string // of the token
	Source        string // empty for a server's own work
	Kind          string // request, watch, agent or write
	Requests      int
	LongestWaitMs int64 // how long the oldest request has waited, in milliseconds
}

// A Server is one source of a Report. If it has an Error, its requests are missing from the report.
type Server struct{ Name, Error string }

// A Row holds the counts of one name.
type Row struct {
	Name        string // for a token, its accessor ID
	Description string // of a token
	Requests    uint64 // including writes
	Writes      uint64
	Bytes       uint64 // received and sent
	Blocking    uint64 // blocking queries and streams that are open now
}
