package main

import (
	"encoding/json"
	"flag"

	"lictor/cmd/lictor/client"
)

// report holds the client flags and -format for commands that print a response as text or JSON.
type report struct {
	console *console
	cn      *connection
	format  string
}

func (c *console) reportFlags(fs *flag.FlagSet) *report {
	r := &report{console: c, cn: c.clientFlags(fs)}
	fs.StringVar(&r.format, "format", "pretty", "Output `format`: pretty or json.")
	return r
}

// open rejects positional arguments, validates -format and returns an API client.
func (r *report) open(args []string) (*client.Client, error) {
	if err := noArguments(args); err != nil {
		return nil, err
	}
	if r.format != "pretty" && r.format != "json" {
		return nil, failf("Unknown format: %s", r.format)
	}
	return r.cn.client()
}

// print writes v as JSON, or calls pretty for text output.
func (r *report) print(v any, pretty func()) error {
	if r.format == "json" {
		return r.console.json(v)
	}
	pretty()
	return nil
}

// json prints a value, indented.
func (c *console) json(v any) error {
	out, err := json.MarshalIndent(v, "", "    ")
	if err != nil {
		return err
	}
	c.printf("%s\n", out)
	return nil
}
