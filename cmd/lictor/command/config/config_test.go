package config

import (
	"reflect"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestCarriageReturnEndsACommentInAnEntry(t *testing.T) {
	for _, text := range []string{
		"Kind = \"service-intentions\"\rName = \"db\"\r# not web\rSources = [{ Name = \"web\", Action = \"deny\" }]\r",
		"{\"Kind\": \"service-defaults\", \"Name\": \"db\", // gRPC\r\"Protocol\": \"grpc\"\n}",
	} {
		got, err := readEntry(&cli.Console{In: strings.NewReader(text)}, "-")
		want, _ := readEntry(&cli.Console{In: strings.NewReader(strings.ReplaceAll(text, "\r", "\n"))}, "-")
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestEntryInLegacyEncodingIsRefused(t *testing.T) {
	const text = "{\"Kind\": \"service-defaults\", \"Name\": \"gesch\xe4ft\"}"
	if _, err := readEntry(&cli.Console{In: strings.NewReader(text)}, "-"); err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("got %v", err)
	}
}
