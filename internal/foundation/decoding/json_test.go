package decoding

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/duration"
)

type interval time.Duration

func (i *interval) UnmarshalText(text []byte) error {
	d, err := duration.Parse(string(text))
	*i = interval(d)
	return err
}

// selfDecoded hides its fields from the paths of encoding/json.
type selfDecoded struct{ Port uint16 }

func (s *selfDecoded) UnmarshalJSON(text []byte) error {
	type plain selfDecoded
	return json.Unmarshal(text, (*plain)(s))
}

type document struct {
	Name     string
	Index    uint64
	Count    int
	Value    []byte
	Until    *time.Time
	Interval interval
	Meta     map[string]string
	Inner    *selfDecoded
	Children []document
}

func TestErrorsNameTheValue(t *testing.T) {
	for text, want := range map[string]string{
		`[]`:                              `unexpected JSON array: expected an object`,
		`{"name": true}`:                  `unexpected JSON boolean in name: expected a string`,
		`{"Name": ["secret"]}`:            `unexpected JSON array in Name: expected a string`,
		`{"Name": "a", "Name": 1}`:        `unexpected JSON number in Name: expected a string`,
		`{"Index": -1}`:                   `unexpected JSON number -1 in Index: expected a whole number that is not negative`,
		`{"Count": "1"}`:                  `unexpected JSON string in Count: expected a whole number`,
		`{"Count": 9223372036854775808}`:  `unexpected JSON number 9223372036854775808 in Count: expected a whole number from -9223372036854775808 to 9223372036854775807`,
		`{"Inner": {"port": 65536}}`:      `unexpected JSON number 65536 in Inner.port: expected a whole number from 0 to 65535`,
		`{"Inner": 1}`:                    `unexpected JSON number in Inner: expected an object`,
		`{"Value": "secret!"}`:            `invalid value in Value: expected a base64 string`,
		`{"Value": 1}`:                    `unexpected JSON number in Value: expected a base64 string`,
		`{"Until": "noon"}`:               `invalid value in Until: expected ` + Time,
		`{"Until": 1}`:                    `unexpected JSON number in Until: expected ` + Time,
		`{"Interval": {}}`:                `unexpected JSON object in Interval: expected ` + Duration,
		`{"Meta": {"a": "", "b.\n": 1}}`:  `unexpected JSON number in Meta["b.\n"]: expected a string`,
		`{"Children": [{}, {"Meta": 1}]}`: `unexpected JSON number in Children[1].Meta: expected an object`,
		`{"Children": [{"Interval": "1"}]}`: `invalid value in Children[0].Interval: invalid duration "1": ` +
			`use a number with the unit ms, s, m or h, such as 90s or 720h`,
		`{"Children": [{"Nmae": ""}]}`: `json: unknown field "Nmae"`,
		`{"Name": `:                    `unexpected EOF`,
	} {
		if err := UnmarshalStrict([]byte(text), new(document)); err == nil || err.Error() != want {
			t.Errorf("%s:\ngot  %v\nwant %s", text, err, want)
		}
	}
}

func TestErrorWrapsItsCause(t *testing.T) {
	if err := Unmarshal([]byte(`{"Name": 1}`), new(document)); !errors.As(err, new(*json.UnmarshalTypeError)) {
		t.Errorf("got %v", err)
	}
}

func TestSuccessDecodesOnce(t *testing.T) {
	calls := 0
	err := UnmarshalWith(func(text []byte, into any) error {
		calls++
		return json.Unmarshal(text, into)
	}, []byte(`{"Name": "a"}`), new(document))
	if err != nil || calls != 1 {
		t.Errorf("%d calls, %v", calls, err)
	}
}

// Bodies are decoded before the token is checked, so the search must add little to the cost of a refusal.
func TestSearchIsLimited(t *testing.T) {
	const maxAddedBytes, maxCalls = 80 << 10, 300
	long := strings.Repeat("x", 400_000)
	nested := func(depth int, inner string) string {
		return strings.Repeat(`{"Children": [`, depth) + inner + strings.Repeat("]}", depth)
	}
	for name, c := range map[string]struct{ text, want string }{
		"large and deep":    {nested(30, `{"Name": "`+long+`", "Count": "1"}`), "unexpected JSON string in Children."},
		"small and deep":    {nested(30, `{"Name": "`+long[:8000]+`", "Count": "1"}`), "unexpected JSON string in Children."},
		"many members":      {nested(1, strings.Repeat("{},", 10_000)+`{"Count": "1"}`), "unexpected JSON string in Children."},
		"long key":          {`{"Meta": {"` + long + `": 1}}`, "unexpected JSON number in Meta"},
		"beside a long one": {`{"Name": "` + long + `", "Children": [{}, {"Count": "1"}]}`, "unexpected JSON string in Children[1].Count:"},
	} {
		added, calls := -len(c.text), 0
		err := UnmarshalWith(func(text []byte, into any) error {
			added += len(text)
			calls++
			return json.Unmarshal(text, into)
		}, []byte(c.text), new(document))
		if added > maxAddedBytes || calls > maxCalls {
			t.Errorf("%s: the search decoded %d bytes in %d calls", name, added, calls)
		}
		if err == nil || len(err.Error()) > 400 || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: got %.500v", name, err)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	f.Add(` {"Children": [{"Inner": {"Port": "1"}, "Until": 1e999}], "Value": [1, {}]} x`)
	f.Fuzz(func(t *testing.T, text string) {
		plain, explained := Strict([]byte(text), new(document)), UnmarshalStrict([]byte(text), new(document))
		if (plain == nil) != (explained == nil) {
			t.Errorf("got %v, but encoding/json returns %v", explained, plain)
		}
	})
}
