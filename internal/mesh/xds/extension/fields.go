package extension

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// setField sets the field at a path of protobuf names, and creates its parents. A nil value removes the field. Nested messages are
// copied, because resources share them.
func setField(m protoreflect.Message, path []string, value any) error {
	field := m.Descriptor().Fields().ByName(protoreflect.Name(path[0]))
	switch {
	case field == nil:
		return fmt.Errorf("%s has no field %q", m.Descriptor().FullName(), path[0])
	case len(path) == 1 && value == nil:
		m.Clear(field)
		return nil
	case field.IsList() || field.IsMap() || (field.Message() != nil && field.Message().FullName() == "google.protobuf.Any"):
		return fmt.Errorf("%s is a list, a map or an Any, which a patch can only remove", field.Name())
	case len(path) == 1:
		converted, err := convert(m, field, value)
		if err != nil {
			return fmt.Errorf("%s: %w", field.Name(), err)
		}
		m.Set(field, converted)
		return nil
	case field.Message() == nil:
		return fmt.Errorf("%s has no fields", field.Name())
	}
	nested := m.NewField(field).Message()
	if m.Has(field) {
		proto.Merge(nested.Interface(), m.Get(field).Message().Interface())
	}
	err := setField(nested, path[1:], value)
	if m.Has(field) || value != nil {
		m.Set(field, protoreflect.ValueOfMessage(nested))
	}
	return err
}

// convert accepts a scalar of the field's type, also for a wrapper, or a map of fields for a message.
func convert(m protoreflect.Message, field protoreflect.FieldDescriptor, value any) (protoreflect.Value, error) {
	if field.Message() == nil {
		return scalar(field, value)
	}
	if blocks, ok := value.([]any); ok && len(blocks) == 1 { // as HCL writes a map
		value = blocks[0]
	}
	fields, isMap := value.(map[string]any)
	if !isMap && field.Message().ParentFile().Path() != "google/protobuf/wrappers.proto" {
		return protoreflect.Value{}, fmt.Errorf("the Value must be a map of the fields of %s", field.Message().FullName())
	} else if !isMap {
		fields = map[string]any{"value": value}
	}
	result := m.NewField(field)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if err := setField(result.Message(), []string{name}, fields[name]); err != nil {
			return result, err
		}
	}
	return result, nil
}

func scalar(field protoreflect.FieldDescriptor, value any) (result protoreflect.Value, err error) {
	text, isText := value.(string)
	flag, isFlag := value.(bool)
	number, notNumber := strconv.ParseFloat(fmt.Sprint(value), 64) // its Go type depends on how the entry arrived
	isNumber := notNumber == nil && !isText
	within := func(low, high float64) bool {
		return isNumber && number == math.Trunc(number) && low <= number && number < high
	}
	var ok bool
	switch field.Kind() {
	case protoreflect.BoolKind:
		result, ok = protoreflect.ValueOfBool(flag), isFlag
	case protoreflect.StringKind:
		result, ok = protoreflect.ValueOfString(text), isText
	case protoreflect.BytesKind:
		result, ok = protoreflect.ValueOfBytes([]byte(text)), isText
	case protoreflect.EnumKind:
		if named := field.Enum().Values().ByName(protoreflect.Name(text)); named != nil {
			return protoreflect.ValueOfEnum(named.Number()), nil
		}
		return result, fmt.Errorf("the Value is not a name of %s", field.Enum().FullName())
	case protoreflect.DoubleKind:
		result, ok = protoreflect.ValueOfFloat64(number), isNumber
	case protoreflect.FloatKind:
		result, ok = protoreflect.ValueOfFloat32(float32(number)), isNumber
	case protoreflect.Int32Kind:
		result, ok = protoreflect.ValueOfInt32(int32(number)), within(math.MinInt32, 1<<31)
	case protoreflect.Int64Kind:
		result, ok = protoreflect.ValueOfInt64(int64(number)), within(math.MinInt64, 1<<63)
	case protoreflect.Uint32Kind:
		result, ok = protoreflect.ValueOfUint32(uint32(number)), within(0, 1<<32)
	case protoreflect.Uint64Kind:
		result, ok = protoreflect.ValueOfUint64(uint64(number)), within(0, 1<<64)
	}
	if !ok {
		return result, errors.New("the Value is not of the type " + field.Kind().String())
	}
	return result, nil
}
