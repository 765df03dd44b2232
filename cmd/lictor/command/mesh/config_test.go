package mesh

import (
	"flag"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestConfigWriteRefusesHiddenText(t *testing.T) {
	for _, text := range []string{
		"Kind = \"service-intentions\"\rName = \"db\"\r# not web\rSources = [{ Name = \"web\", Action = \"deny\" }]\r",
		"Kind = \"service-defaults\"\rName = \"db\"\rExpose {\r# a block that the comment leaves open\r}\r",
		"{\"Kind\": \"service-defaults\", \"Name\": \"db\", // gRPC\r\"Protocol\": \"grpc\"\n}",
	} {
		run := NewConfigWrite(flag.NewFlagSet("", flag.ContinueOnError), &cli.Console{In: strings.NewReader(text)})
		if err := run(t.Context(), []string{"-"}); err == nil || !strings.Contains(err.Error(), "carriage return") {
			t.Errorf("%q: got %v, want an error that names the line end", text, err)
		}
	}
}

func TestConfigDeleteNeedsOnlyKindAndName(t *testing.T) {
	const text = "Kind = \"service-defaults\"\rName = \"db\"\r# gRPC\rProtocol = \"grpc\"\r"
	if e, err := readEntry(&cli.Console{In: strings.NewReader(text)}, "-", false); err != nil || e.Name != "db" {
		t.Errorf("got %+v, %v", e, err)
	}
}
