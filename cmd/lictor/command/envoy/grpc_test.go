package envoy

import (
	"flag"
	"fmt"
	"net"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/test/kit/testport"
)

func TestGuessTakesTLSOnlyIfThatPortAloneIsOpen(t *testing.T) {
	listener, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	unused, err := parseAddress(testport.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	open, closed := listener.Addr().(*net.TCPAddr).Port, unused.port
	for _, c := range []struct {
		plaintext, tls int
		hasCA          bool
		want           string
	}{
		{closed, open, true, fmt.Sprint("https://localhost:", open)},
		{closed, open, false, fmt.Sprint("localhost:", closed)},
		{open, open, true, fmt.Sprint("localhost:", open)},
		{closed, closed, true, fmt.Sprint("localhost:", closed)},
	} {
		if got := guessGRPC(t.Context(), c.plaintext, c.tls, c.hasCA); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestWarningAboutPlaintextToTheTLSPort(t *testing.T) {
	agent, _ := fakeAgent(t, nil)
	for flags, want := range map[string]bool{
		"-grpc-addr localhost:8503":                  true,
		"-grpc-addr localhost:9503 -grpc-ca-file ca": true,
		"-grpc-addr http://localhost:8503":           false,
		"-grpc-addr localhost:8502":                  false,
	} {
		var warnings strings.Builder
		command := func(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
			c.Err = &warnings
			return NewConnectEnvoy(fs, c)
		}
		out, err := run(t, command, agent, "-bootstrap -sidecar-for web1 "+flags)
		if err != nil || strings.Contains(out, "transport_socket") || strings.Contains(warnings.String(), "does not start with https://") != want {
			t.Errorf("%s: got %v and %q, want plaintext and a warning: %t", flags, err, warnings.String(), want)
		}
	}
}
