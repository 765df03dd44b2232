package local

import "slices"

// An idIndex maps a name to the sorted IDs of registered checks.
type idIndex map[string][]string

func (x idIndex) add(name, id string) {
	if i, found := slices.BinarySearch(x[name], id); !found {
		x[name] = slices.Insert(x[name], i, id)
	}
}

func (x idIndex) remove(name, id string) {
	i, found := slices.BinarySearch(x[name], id)
	switch {
	case !found:
	case len(x[name]) == 1:
		delete(x, name)
	default:
		x[name] = slices.Delete(x[name], i, i+1)
	}
}
