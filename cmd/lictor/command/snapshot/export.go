package snapshot

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulexport"
	"lictor/internal/snapshot/consulsnap"
)

// targetVersion is the flag -consul-version. It rejects an empty value, which would select a full export.
type targetVersion string

func (v *targetVersion) String() string { return string(*v) }

func (v *targetVersion) Set(text string) error {
	parsed, err := consulexport.ParseVersion(text)
	*v = targetVersion(parsed.String())
	return err
}

// confirm fails unless the response is an export for this version.
func (v *targetVersion) confirm(header http.Header) error {
	if header.Get(consulexport.VersionHeader) != v.String() {
		return cli.Failf("The agent ignored -consul-version, so its snapshot could crash Consul %s: set -http-addr to a Lictor agent", v)
	}
	return nil
}

// formatQuery returns the query parameters for -format and -consul-version.
func formatQuery(format string, version targetVersion) (url.Values, error) {
	switch {
	case format == "consul" && version != "":
		return url.Values{"format": {format}, "consul-version": {string(version)}}, nil
	case format == "consul":
		return url.Values{"format": {format}}, nil
	case format != "lictor":
		return nil, cli.Failf("Invalid -format value %q: use lictor or consul", format)
	case version != "":
		return nil, cli.Failf("-consul-version requires -format=consul")
	}
	return nil, nil
}

// verifyFormat verifies a snapshot archive and, for -format=consul, that its state is in Consul's format.
func verifyFormat(archive io.Reader, format string) (snapshot.Meta, error) {
	var head []byte
	meta, err := snapshot.Read(archive, func(state io.Reader) (err error) {
		head, err = io.ReadAll(io.LimitReader(state, 16))
		return err
	})
	if err == nil && format == "consul" && !consulsnap.HasHeader(head) {
		err = errors.New("the agent ignored -format=consul and sent a Lictor snapshot, which would crash Consul: " +
			"set -http-addr to an up-to-date Lictor agent")
	}
	return meta, err
}

// printOmitted lists the data that an export in Consul's format left out.
func printOmitted(c *cli.Console, header http.Header) error {
	report := header.Get(consulexport.OmittedHeader)
	if report == "" {
		return nil
	}
	var omitted map[string]int
	if err := json.Unmarshal([]byte(report), &omitted); err != nil {
		return cli.Failf("Error reading the list of omitted data: %w", err)
	}
	if len(omitted) > 0 {
		c.Printf("Data left out because Consul does not support it:\n")
	}
	for _, kind := range slices.Sorted(maps.Keys(omitted)) {
		c.Printf("  %s: %d\n", kind, omitted[kind])
	}
	return nil
}
