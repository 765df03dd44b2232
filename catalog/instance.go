package catalog

//go:generate go tool msgp -o instance_gen.go -tests=false -io=false

// A ServiceAddress is one of a service's tagged addresses.
type ServiceAddress struct {
	Address string `json:"Address" config:"address"`
	Port    int    `json:"Port" config:"port"`
}

// Weights holds the DNS SRV weights of an instance for each health status.
type Weights struct {
	Passing int `json:"Passing" config:"passing"`
	Warning int `json:"Warning" config:"warning"`
}

// A Locality is the region and zone in which an instance or node runs.
type Locality struct {
	Region string `json:"Region" config:"region"`
	Zone   string `json:"Zone" config:"zone"`
}

// Connect holds the service mesh settings of an instance.
type Connect struct {
	Native         bool      `json:"Native,omitempty"`
	SidecarService Sidecar   `json:"SidecarService,omitempty" bexpr:"-"`
	PeerMeta       *PeerMeta `json:"PeerMeta,omitempty" bexpr:"-" msg:"PeerMeta,omitempty"` // only in the connect rows of an imported service
}
