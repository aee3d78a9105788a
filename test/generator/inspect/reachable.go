package main

import "reflect"

func dereference(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// reachableTypes returns the roots and every type that they contain, without pointers.
func reachableTypes(roots []reflect.Type) map[reflect.Type]bool {
	seen := map[reflect.Type]bool{}
	var visit func(t reflect.Type)
	visit = func(t reflect.Type) {
		if t = dereference(t); seen[t] {
			return
		}
		seen[t] = true
		switch t.Kind() {
		case reflect.Slice, reflect.Array, reflect.Map:
			visit(t.Elem())
		case reflect.Struct:
			for field := range t.Fields() {
				visit(field.Type)
			}
		}
	}
	for _, root := range roots {
		visit(root)
	}
	return seen
}

// kindTypes returns the Go types of all registered kinds in the versions that include accepts.
func kindTypes(include func(version string) bool) []reflect.Type {
	var types []reflect.Type
	for _, scheme := range schemes {
		for gvk, t := range scheme.AllKnownTypes() {
			if include(gvk.Version) {
				types = append(types, t)
			}
		}
	}
	return types
}
