// Command lictor-discover looks up the addresses of a cloud auto-join query with hashicorp/go-discover. The agent runs it.
// It is a separate module and binary because the cloud SDKs are larger than the agent.
package main

import (
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"strings"

	"github.com/hashicorp/go-discover"
	"github.com/hashicorp/go-discover/provider/k8s"
)

const usage = `Usage: echo 'provider=NAME KEY=VALUE ...' | lictor-discover addrs

Print the addresses that a cloud auto-join query finds. The query is read from standard input,
because other users of the host can see a program's arguments.
`

func main() {
	log.SetFlags(0)
	providers := maps.Clone(discover.Providers)
	providers["k8s"] = &k8s.Provider{}
	d, err := discover.New(discover.WithProviders(providers), discover.WithUserAgent("Lictor"))
	if err != nil {
		log.Fatal(err)
	}
	switch strings.Join(os.Args[1:], " ") {
	case "addrs":
		if err := printAddresses(d); err != nil {
			// The agent logs only the last line, and SDK errors can have several.
			log.Fatal(strings.Join(strings.Fields(err.Error()), " "))
		}
	case "help", "-h", "-help", "--help":
		fmt.Print(usage)
		for _, name := range d.Names() {
			fmt.Print("\n", providers[name].Help())
		}
	default:
		log.Print(usage, "Run lictor-discover -help for the providers and their keys.")
		os.Exit(2)
	}
}

func printAddresses(d *discover.Discover) error {
	query, err := io.ReadAll(os.Stdin)
	if err != nil {
		return fmt.Errorf("read query: %w", err)
	}
	if _, err := discover.Parse(string(query)); err != nil {
		// The parser's error can quote part of a badly quoted password.
		return fmt.Errorf("invalid query: use KEY=VALUE pairs with distinct keys, and quote values that have spaces, = or backslashes, as in %q", "app=web")
	}
	addresses, err := d.Addrs(string(query), log.Default())
	if err != nil {
		return err
	}
	if len(addresses) == 0 {
		log.Print("no running instance or ready pod matches the query")
	}
	_, err = fmt.Println(strings.Join(addresses, " "))
	return err
}
