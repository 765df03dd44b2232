package troubleshoot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/shorten"
	"lictor/internal/foundation/sys/httptransport"
)

const (
	envoyAdminTimeout  = 15 * time.Second
	maxEnvoyAdminBytes = 128 << 20
)

// An envoyAdmin is the address of Envoy's admin API.
type envoyAdmin struct{ address string }

func envoyAdminFlag(fs *flag.FlagSet) *envoyAdmin {
	a := new(envoyAdmin)
	fs.StringVar(&a.address, "envoy-admin-endpoint", "127.0.0.1:19000", "The `host:port` of Envoy's admin API.")
	return a
}

// get decodes a response into out. It sends no token, uses no HTTP proxy and follows no redirect. Errors omit the body, which can hold secrets.
func (a *envoyAdmin) get(ctx context.Context, path string, query url.Values, out any) error {
	if _, _, err := net.SplitHostPort(a.address); err != nil {
		return cli.Failf("Invalid -envoy-admin-endpoint value %q: expected host:port", a.address)
	}
	if err := fetchEnvoyJSON(ctx, url.URL{Scheme: "http", Host: a.address, Path: path, RawQuery: query.Encode()}, out); err != nil {
		return cli.Failf("Error reading %s from Envoy's admin API at %s: %s\n"+
			"Check that Envoy is running, and pass the address of its -admin-bind as -envoy-admin-endpoint.", path, a.address, envoyText(err.Error()))
	}
	return nil
}

func fetchEnvoyJSON(ctx context.Context, from url.URL, out any) error {
	ctx, cancel := context.WithTimeout(ctx, envoyAdminTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from.String(), nil)
	if err != nil {
		return err
	}
	response, err := httptransport.New(httptransport.Config{Timeout: envoyAdminTimeout}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	body := &io.LimitedReader{R: response.Body, N: maxEnvoyAdminBytes}
	err = json.NewDecoder(body).Decode(out)
	var mistyped *json.UnmarshalTypeError
	switch {
	case errors.As(err, &mistyped) && mistyped.Field != "": // a custom filter may use a field's name for another type; the rest is decoded
		return nil
	case err != nil && body.N == 0:
		return fmt.Errorf("the response is larger than %d MiB", maxEnvoyAdminBytes>>20)
	}
	return err
}

// envoyText makes text from Envoy one line of limited length that a terminal does not interpret.
func envoyText(text string) string { return cli.Printable(shorten.WithEllipsis(text, 600)) }

type envoyAddress struct {
	Socket struct {
		Address string
		Port    int `json:"port_value"`
	} `json:"socket_address"`
	Pipe struct{ Path string }
}

func (a envoyAddress) String() string {
	return cmp.Or(a.Pipe.Path, net.JoinHostPort(a.Socket.Address, strconv.Itoa(a.Socket.Port)))
}

// An envoyStat is a counter or gauge. Envoy quotes the value in /clusters, and not in /stats.
type envoyStat struct {
	Name  string
	Value json.Number
}

func (s envoyStat) count() int64 {
	n, _ := s.Value.Int64() // zero is omitted
	return n
}

// An envoyHost is an endpoint in /clusters.
type envoyHost struct {
	Address envoyAddress
	Stats   []envoyStat
	Health  struct {
		Catalog     string `json:"eds_health_status"`
		Ejected     bool   `json:"failed_outlier_check"`
		FailedCheck bool   `json:"failed_active_health_check"`
	} `json:"health_status"`
}

func (h envoyHost) stat(name string) int64 {
	for _, s := range h.Stats {
		if s.Name == name {
			return s.count()
		}
	}
	return 0
}

func (h envoyHost) isHealthy() bool {
	switch h.Health.Catalog {
	case "UNHEALTHY", "DRAINING", "TIMEOUT":
		return false
	}
	return !h.Health.Ejected && !h.Health.FailedCheck
}

type envoyCertificate struct {
	From  time.Time              `json:"valid_from"`
	Until time.Time              `json:"expiration_time"`
	Names []struct{ URI string } `json:"subject_alt_names"`
}

// envoyState is what Envoy knows beyond its configuration.
type envoyState struct {
	Stats    []envoyStat
	Statuses []struct {
		Name  string
		Hosts []envoyHost `json:"host_statuses"`
	} `json:"cluster_statuses"`
	Certificates []struct {
		Roots []envoyCertificate `json:"ca_cert"`
		Chain []envoyCertificate `json:"cert_chain"`
	}
}

// isRemote reports whether a cluster leads to another datacenter than the one in the SPIFFE ID of Envoy's leaf certificate.
func (s *envoyState) isRemote(c envoyCluster) bool {
	for _, certificate := range s.Certificates {
		for _, leaf := range certificate.Chain {
			for _, name := range leaf.Names {
				if _, rest, ok := strings.Cut(name.URI, "/dc/"); ok {
					own, _, _ := strings.Cut(rest, "/")
					sni := c.Socket.Config.SNI
					return strings.Contains(sni, ".internal.") && !strings.Contains(sni, "."+own+".internal.")
				}
			}
		}
	}
	return false
}

func (a *envoyAdmin) state(ctx context.Context) (*envoyState, error) {
	s := new(envoyState)
	stats := url.Values{"format": {"json"}, "filter": {`^control_plane\.connected_state$|\.update_rejected$|` +
		`^http\.(upstream\..*|public_listener)\.downstream_(cx_protocol_error|cx_total|rq_total)$`}}
	if err := a.get(ctx, "/stats", stats, s); err != nil {
		return nil, err
	}
	if err := a.get(ctx, "/clusters", url.Values{"format": {"json"}}, s); err != nil {
		return nil, err
	}
	return s, a.get(ctx, "/certs", nil, s)
}

func (s *envoyState) hosts(cluster string) []envoyHost {
	for _, status := range s.Statuses {
		if status.Name == cluster {
			return status.Hosts
		}
	}
	return nil
}
