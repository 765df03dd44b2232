// Package validation finds values for which Envoy would reject a resource.
//
// It evaluates the protoc-gen-validate rules in the descriptors of Envoy's types, because the build tag disable_pgv leaves
// the generated Validate methods out of the binary. It adds checks that Envoy makes in its own code.
package validation

import (
	"errors"
	"fmt"

	"github.com/envoyproxy/protoc-gen-validate/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"
)

// Check returns the first problem in a message or in the messages packed into it. The error names the field. Envoy can still
// reject a message that passes, for example because of a file or port on its host.
func Check(m proto.Message) error {
	if packed, ok := m.(*anypb.Any); ok && packed.TypeUrl != "" {
		inner, err := packed.UnmarshalNew()
		if err != nil {
			return fmt.Errorf("type %q: %w", packed.TypeUrl, err)
		}
		return Check(inner)
	}
	message := m.ProtoReflect()
	rules := rulesOf(message.Descriptor())
	for _, oneof := range rules.requiredOneofs {
		if message.WhichOneof(oneof) == nil {
			return fmt.Errorf("%s: %w", oneof.Name(), errRequired)
		}
	}
	for _, f := range rules.fields {
		if err := f.check(message); err != nil {
			return fmt.Errorf("%s: %w", f.field.Name(), err)
		}
	}
	return checkSemantics(m)
}

var errRequired = errors.New("a value is required")

func (f fieldRules) check(m protoreflect.Message) error {
	field, rules, set := f.field, f.rules, m.Has(f.field)
	switch {
	case !set && !f.checkUnset:
		return nil
	case field.IsList():
		return checkList(field, m.Get(field).List(), rules.GetRepeated())
	case field.IsMap():
		return checkMap(field, m.Get(field).Map(), rules.GetMap())
	case set || field.Message() == nil:
		return checkValue(field, m.Get(field), rules)
	case rules.GetMessage().GetRequired() || rules.GetDuration().GetRequired() || rules.GetAny().GetRequired():
		return errRequired
	}
	return nil
}

func checkList(field protoreflect.FieldDescriptor, list protoreflect.List, rules *validate.RepeatedRules) error {
	if err := checkCount(list.Len(), rules.GetMinItems(), rules.GetMaxItems()); err != nil {
		return err
	}
	for i := range list.Len() {
		if err := checkValue(field, list.Get(i), rules.GetItems()); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
		for j := 0; j < i && rules.GetUnique(); j++ {
			if list.Get(j).Equal(list.Get(i)) {
				return fmt.Errorf("item %d repeats item %d", i, j)
			}
		}
	}
	return nil
}

// checkMap reports the problem of the lowest key, so that the error is the same each time.
func checkMap(field protoreflect.FieldDescriptor, entries protoreflect.Map, rules *validate.MapRules) (err error) {
	if err := checkCount(entries.Len(), rules.GetMinPairs(), rules.GetMaxPairs()); err != nil {
		return err
	}
	var lowest string
	entries.Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
		problem := checkValue(field.MapKey(), key.Value(), rules.GetKeys())
		if problem == nil {
			problem = checkValue(field.MapValue(), value, rules.GetValues())
		}
		if problem != nil && (err == nil || key.String() < lowest) {
			lowest, err = key.String(), fmt.Errorf("key %q: %w", key.String(), problem)
		}
		return true
	})
	return err
}

// checkCount treats a maximum of zero as no limit.
func checkCount(count int, minimum, maximum uint64) error {
	switch n := uint64(count); {
	case n < minimum:
		return fmt.Errorf("has %d items, needs at least %d", n, minimum)
	case maximum > 0 && n > maximum:
		return fmt.Errorf("has %d items, allows at most %d", n, maximum)
	}
	return nil
}

func checkValue(field protoreflect.FieldDescriptor, value protoreflect.Value, rules *validate.FieldRules) error {
	if field.Message() != nil && !rules.GetMessage().GetSkip() {
		if err := Check(value.Message().Interface()); err != nil {
			return err
		}
	}
	if rules.GetType() == nil {
		return nil
	}
	if field.Message() != nil && field.Message().ParentFile().Path() == "google/protobuf/wrappers.proto" {
		field = field.Message().Fields().Get(0)
		value = value.Message().Get(field)
	}
	return checkScalar(field, value, rules)
}
