package main

import (
	"flag"
	"fmt"
	"io"
	"strings"

	"lictor/cmd/lictor/cli"
)

// escapeMarkdown keeps help text literal in paragraphs and table cells.
var escapeMarkdown = strings.NewReplacer(`\`, `\\`, "|", `\|`, "*", `\*`, "<", `\<`, "~", `\~`, "$", `\$`, " _", ` \_`, "\n", " ").Replace

// writeMarkdown writes a reference for the command table: an index, the shared client flags and a section per command.
func writeMarkdown(w io.Writer, table []cli.Command) {
	fmt.Fprint(w, "\n| Command | Description |\n|---|---|\n")
	for _, cmd := range table {
		if cmd.Name != "" && !strings.Contains(cmd.Name, " ") {
			fmt.Fprintf(w, "| [%s](#lictor-%[1]s) | %s |\n", cmd.Name, escapeMarkdown(cmd.Summary()))
		}
	}
	fmt.Fprint(w, "\n## Client flags\n\nCommands that call the HTTP API accept these flags. A flag overrides its environment variable.\n")
	_, shared := cli.SplitFlags(cli.ClientFlagSet())
	writeFlagTable(w, shared)
	fmt.Fprint(w, "\nThree settings have no flag: `CONSUL_HTTP_SSL` selects HTTPS unless it is empty, `false`, `0`, `no` or `off`,\n"+
		"`CONSUL_HTTP_SSL_VERIFY=false` disables certificate verification, and `CONSUL_HTTP_AUTH=user:password` sets basic authentication.\n"+
		"A `unix://` address always uses plain HTTP, so it must name a socket of `addresses.http`.\n")
	fmt.Fprint(w, "\nAn address without a scheme means HTTPS on port 443, and on 8443 or 8501 if there is a CA, a client certificate, a server name\n"+
		"or `CONSUL_HTTP_SSL_VERIFY=false`. For plain HTTP there, write `http://` or set `CONSUL_HTTP_SSL=false`.\n"+
		"**On any other HTTPS port, write `https://`,** or the command sends its token in plaintext.\n"+
		"A request with credentials follows no redirect to another host, or from HTTPS to HTTP.\n")
	for _, cmd := range table {
		if cmd.Name != "" {
			writeCommandSection(w, cmd)
		}
	}
}

func writeCommandSection(w io.Writer, cmd cli.Command) {
	heading := strings.Repeat("#", 2+strings.Count(cmd.Name, " "))
	fmt.Fprintf(w, "\n%s lictor %s\n\n%s\n", heading, cmd.Name, escapeMarkdown(cmd.About))
	if cmd.New == nil {
		return
	}
	commandFlags, shared := cli.SplitFlags(cmd.Flags())
	fmt.Fprintf(w, "\nUsage: `lictor %s`", strings.TrimSpace(cmd.Name+" "+cmd.Args))
	if len(shared) > 0 {
		fmt.Fprint(w, " (accepts the [client flags](#client-flags))")
	}
	fmt.Fprintf(w, "\n\n```sh\n%s\n```\n", cmd.Example)
	writeFlagTable(w, commandFlags)
}

func writeFlagTable(w io.Writer, flags []*flag.Flag) {
	if len(flags) > 0 {
		fmt.Fprint(w, "\n| Flag | Description |\n|---|---|\n")
	}
	for _, f := range flags {
		syntax, usage := cli.DescribeFlag(f)
		fmt.Fprintf(w, "| `%s` | %s |\n", syntax, escapeMarkdown(usage))
	}
}
