package main

import (
	"path"
	"reflect"
	"regexp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

const internalPackages = "k8s.io/kubernetes/pkg/apis/"

// internalTable describes the internal types whose JSON form appears in validation errors. They have no JSON tags,
// so that form has Go's field names and omits nothing.
type internalTable struct {
	// The v1 types by "group.Type". They supply the fields' names in the API.
	external map[string]reflect.Type
	added    map[string]reflect.Type
	fields   map[string][]pair
}

// internalTypes describes the roots, named like "core.PodSpec", and the internal structs that they contain.
func internalTypes(roots []string) map[string][]pair {
	table := internalTable{map[string]reflect.Type{}, map[string]reflect.Type{}, map[string][]pair{}}
	for t := range reachableTypes(kindTypes(func(version string) bool { return version == "v1" })) {
		if strings.HasPrefix(t.PkgPath(), "k8s.io/api/") && path.Base(t.PkgPath()) == "v1" {
			table.external[path.Base(path.Dir(t.PkgPath()))+"."+t.Name()] = t
		}
	}
	internal := map[string]reflect.Type{}
	for t := range reachableTypes(kindTypes(func(version string) bool { return version == runtime.APIVersionInternal })) {
		if isInternalStruct(t) {
			internal[t.String()] = t
		}
	}
	for _, root := range roots {
		if !hasKey(internal, root) {
			fail("this release has no internal type %s", root)
		}
		table.add(internal[root])
	}
	return table.fields
}

func isInternalStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && strings.HasPrefix(t.PkgPath(), internalPackages)
}

func (table internalTable) add(t reflect.Type) string {
	name := t.Name()
	if other, found := table.added[name]; !found {
		table.added[name] = t
		table.fields[name] = table.describeFields(t)
	} else if other != t {
		fail("%s and %s would have the same key in the table", t, other)
	}
	return name
}

func (table internalTable) describeFields(t reflect.Type) []pair {
	fields := []pair{}
	for field := range t.Fields() {
		switch {
		case field.Type == reflect.TypeFor[metav1.ObjectMeta]():
			fields = append(fields, pair{"metadata", nil})
		case field.Anonymous:
			fields = append(fields, table.describeFields(field.Type)...)
		default:
			fields = append(fields, pair{table.key(t, field.Name), table.form(field.Type)})
		}
	}
	return fields
}

// form is {"is": T} for an internal struct, [T] for a pointer to one or a list of them, and otherwise the zero value.
func (table internalTable) form(t reflect.Type) any {
	switch {
	case isInternalStruct(t):
		return map[string]string{"is": table.add(t)}
	case (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) && isInternalStruct(t.Elem()):
		return []string{table.add(t.Elem())}
	}
	return toTree(reflect.New(t).Interface())
}

// key is the Go name, followed by ":" and the name in the API where conventionalName does not predict that.
func (table internalTable) key(owner reflect.Type, goName string) string {
	if external, found := table.external[owner.String()]; found {
		if field, found := external.FieldByName(goName); found {
			if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != conventionalName(goName) {
				return goName + ":" + name
			}
		}
	}
	return goName
}

var leadingWord = regexp.MustCompile(`^([A-Z]+)(?:[A-Z][a-z]|$)|^([A-Z])`)

// conventionalName turns SELinuxOptions into seLinuxOptions, as the table's reader does.
func conventionalName(goName string) string {
	match := leadingWord.FindStringSubmatch(goName)
	word := match[1] + match[2]
	return strings.ToLower(word) + goName[len(word):]
}
