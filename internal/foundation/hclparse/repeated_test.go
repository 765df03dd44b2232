package hclparse

import (
	"errors"
	"reflect"
	"testing"

	"lictor/internal/foundation/textfile"
)

func TestDecodeOneNamesTheRepeatedKey(t *testing.T) {
	for text, want := range map[string]textfile.RepeatedError{
		"Name = \"a\"\nName = \"b\"":                                     {Field: "Name", Line: 2},
		"Name = \"a\"\n\nname = \"b\"":                                   {Field: "name", Line: 3},
		"Sources { Name = \"a\" }\nsources { Name = \"b\" }":             {Field: "sources", Line: 2},
		"Sources = [{\nName = \"a\"\nName = \"b\"\n}]":                   {Field: "Name", Line: 3},
		"HTTP {\nPathPrefix = \"/a\"\npath_prefix = \"/b\"\n}":           {Field: "path_prefix", Line: 3},
		"Meta { a = \"1\" }\nMeta { a = \"2\" }":                         {Field: "a", Line: 2},
		"Subsets \"v\" { Filter = \"1\" }\nSubsets \"v\" { Filter = 2 }": {Field: "v", Line: 2},
		"{\"Sources\": [1],\n\"Sources\": [2]}":                          {Field: "Sources", Line: 2},
		"{\"S\": [{\"Action\": \"deny\",\n\"action\": \"allow\"}]}":      {Field: "action", Line: 2},
		"{\"Meta\": {\"a\": \"1\",\n\"a\": \"2\"}}":                      {Field: "a", Line: 2},
		"// comment\n{\"Name\": \"a\",\n\"Name\": \"b\",}":               {Field: "Name", Line: 3},
	} {
		err := DecodeOne(new(map[string]any), text)
		if got, ok := errors.AsType[*textfile.RepeatedError](err); !ok || *got != want {
			t.Errorf("%s\ngot %v, want %v", text, err, &want)
		}
	}
}

func TestDecodeOneAcceptsWhatLosesNothing(t *testing.T) {
	for _, text := range []string{
		"",
		"Name = \"a\"\nname = \"a\"",
		"Sources { Name = \"a\" }\nSources { Name = \"b\" }",
		"Meta { env = \"1\"\nEnv = \"2\" }",
		"Meta { a = \"1\" }\nMeta { a = \"1\"\nb = \"2\" }",
		"Subsets \"v1\" { Filter = \"1\" }\nSubsets \"V1\" { Filter = \"2\" }",
		"Config {\nx { a = 1 }\nx { a = 2 }\n}",
		"Text = <<END\n---\nEND\n",
		`{"Sources": [1, 2], "Sources": [1,2]}`,
		`{"Sources": [{"Name": "a"}, {"Name": "b"}]}`,
		`{"Config": {"x": {"a_b": 1, "ab": 2}}}`,
		`{"Name": "a"}}`,
		"{\"Name\": \"a\"\n",
	} {
		if err := DecodeOne(new(map[string]any), text); err != nil {
			t.Errorf("%s\ngot %v", text, err)
		}
	}
}

func TestRepeatedListsAreJoined(t *testing.T) {
	var got map[string]any
	err := DecodeOne(&got, "Methods = [\"GET\"]\nMethods = [\"PUT\"]")
	if want := []any{"GET", "PUT"}; err != nil || !reflect.DeepEqual(got["Methods"], want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestDecodeOneExplainsSeveralObjects(t *testing.T) {
	for text, want := range map[string]bool{
		`[{"Name": "a"}]`:                     true,
		"# all\n[]":                           true,
		`{"Name": "a"} {"Name": "b"}`:         true,
		"{\"Name\": \"a\"},\n{}":              true,
		"Name = \"a\"\n---\nName = \"b\"":     true,
		"{\"S\": [{}\n{}], \"Name\": oops}\n": false,
		"Name = ":                             false,
	} {
		if err := DecodeOne(new(map[string]any), text); err == nil || errors.Is(err, ErrSeveralObjects) != want {
			t.Errorf("%s\ngot %v", text, err)
		}
	}
}
