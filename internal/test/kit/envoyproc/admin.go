package envoyproc

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"lictor/internal/test/kit/proccluster"
)

// An Admin is a client of Envoy's admin interface. It also serves for an Envoy that another program started.
type Admin struct{ *proccluster.API }

// Ready fails unless Envoy has its first configuration.
func (a Admin) Ready() error { return a.Call("GET", "/ready", nil, nil) }

// Minor returns Envoy's minor version, such as 40 for 1.40.2.
func (a Admin) Minor() (minor int, err error) {
	var info struct{ Version string } // COMMIT/1.40.2/Clean/RELEASE/BoringSSL
	if err := a.Call("GET", "/server_info", nil, &info); err != nil {
		return 0, err
	}
	_, version, _ := strings.Cut(info.Version, "/")
	if _, err := fmt.Sscanf(version, "1.%d", &minor); err != nil {
		return 0, fmt.Errorf("parse Envoy version %q: %w", info.Version, err)
	}
	return minor, nil
}

// Stats returns the counters and gauges whose names match a regular expression.
func (a Admin) Stats(pattern string) (map[string]uint64, error) {
	var text string
	err := a.Call("GET", "/stats?filter="+url.QueryEscape(pattern), nil, &text)
	return ParseStats(text), err
}

// Sum adds up the counters and gauges whose names match a regular expression.
func (a Admin) Sum(pattern string) (sum uint64, err error) {
	stats, err := a.Stats(pattern)
	for _, value := range stats {
		sum += value
	}
	return sum, err
}

// CheckAccepted fails if the running Envoy has rejected an update of any resource.
func (a Admin) CheckAccepted() error {
	var text string
	if err := a.Call("GET", "/stats?filter=update_rejected", nil, &text); err != nil {
		return err
	}
	return CheckStats(text)
}

// CheckStats is CheckAccepted for the text of /stats.
func CheckStats(text string) error {
	for name, value := range ParseStats(text) {
		if strings.HasSuffix(name, ".update_rejected") && value > 0 {
			return fmt.Errorf("updates were rejected: %s is %d", name, value)
		}
	}
	return nil
}

// ParseStats returns the counters and gauges in the text of /stats.
func ParseStats(text string) map[string]uint64 {
	stats := map[string]uint64{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if n, err := strconv.ParseUint(value, 10, 64); err == nil {
			stats[name] = n
		}
	}
	return stats
}
