package consulsnap

import "fmt"

// OtherTenancy describes the partition or namespace of a Consul Enterprise record, such as `namespace "shop"`. It returns "" for a
// record of the default ones, or of all of them.
func (f Fields) OtherTenancy() string {
	parts := []Fields{f, f.Struct("Service"), f.Struct("Service").Struct("ServiceName"), f.Struct("Check")}
	for _, part := range parts {
		if name := part.String("Partition"); !IncludesDefault(name) {
			return fmt.Sprintf("partition %q", name)
		}
		if name := part.String("Namespace"); !IncludesDefault(name) {
			return fmt.Sprintf("namespace %q", name)
		}
	}
	return ""
}

// IncludesDefault reports whether the name of a namespace or partition selects the default one.
func IncludesDefault(name string) bool { return name == "" || name == "default" || name == "*" }
