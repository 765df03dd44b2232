package validation

import (
	"sync"

	"github.com/envoyproxy/protoc-gen-validate/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// messageRules lists the parts of a message type that can be invalid, in the order of their declaration.
type messageRules struct {
	requiredOneofs []protoreflect.OneofDescriptor
	fields         []fieldRules
}

type fieldRules struct {
	field protoreflect.FieldDescriptor
	rules *validate.FieldRules // nil for a field that only holds other messages
	// checkUnset is false if the field is valid whenever it is not set.
	checkUnset bool
}

// linkedRules is a constant table of the message types in the binary. Reading a type's rules from its descriptor costs more than
// evaluating them, and few types are ever used, so each entry is computed on first use.
var linkedRules = sync.OnceValue(func() map[protoreflect.MessageDescriptor]func() messageRules {
	table := map[protoreflect.MessageDescriptor]func() messageRules{}
	protoregistry.GlobalTypes.RangeMessages(func(t protoreflect.MessageType) bool {
		table[t.Descriptor()] = sync.OnceValue(func() messageRules { return readRules(t.Descriptor()) })
		return true
	})
	return table
})

func rulesOf(message protoreflect.MessageDescriptor) messageRules {
	if rules := linkedRules()[message]; rules != nil {
		return rules()
	}
	return readRules(message)
}

func readRules(message protoreflect.MessageDescriptor) (r messageRules) {
	for i := range message.Oneofs().Len() {
		if oneof := message.Oneofs().Get(i); proto.GetExtension(oneof.Options(), validate.E_Required).(bool) {
			r.requiredOneofs = append(r.requiredOneofs, oneof)
		}
	}
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		if rules := proto.GetExtension(field.Options(), validate.E_Rules).(*validate.FieldRules); rules != nil || field.Message() != nil {
			r.fields = append(r.fields, fieldRules{field, rules, rules != nil && field.ContainingOneof() == nil})
		}
	}
	return r
}
