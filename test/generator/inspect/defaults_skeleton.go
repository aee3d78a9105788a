package main

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// openAPISchema is the part of a published schema that suggests values to try.
type openAPISchema struct {
	Properties map[string]openAPISchema
	Items      *openAPISchema
	Enum       []any
}

// definitions are the published schemas by name, such as io.k8s.api.core.v1.Pod.
type definitions map[string]openAPISchema

func (d definitions) of(t reflect.Type) openAPISchema {
	return d["io.k8s"+strings.ReplaceAll(strings.TrimPrefix(t.PkgPath(), "k8s.io"), "/", ".")+"."+t.Name()]
}

// variation is a field and the values to try in it, one at a time. nil removes the field.
type variation struct {
	path   []string
	values []any
	isList bool
}

// opaqueTypes are not explored: they have their own JSON encoding, or no defaults.
var opaqueTypes = []string{
	"Time", "MicroTime", "Quantity", "IntOrString", "RawExtension", "FieldsV1", "Duration", "JSON", "ObjectMeta",
	"ListMeta", "ManagedFieldsEntry", "JSONSchemaPropsOrArray", "JSONSchemaPropsOrBool", "JSONSchemaPropsOrStringArray",
}

// stringHints are values, by field name, for strings that can affect defaults but have no enum in the schema.
var stringHints = map[string][]any{
	"image":         {"example.test/i", "example.test/i:latest", "example.test/i:v1", "example.test/i@sha256:" + strings.Repeat("0", 64)},
	"restartPolicy": {"Always", "OnFailure", "Never"},
	"clusterIP":     {"None"},
	"scope":         {"Namespaced", "Cluster"},
	"strategy":      {"None", "Webhook"},
	"signerName":    {"kubernetes.io/kube-apiserver-client"},
	"kind":          {"User", "Group", "ServiceAccount", "x"},
	"schedule":      {"* * * * *"},
	"topologyKey":   {"kubernetes.io/hostname"},
}

// skeleton builds an object without scalars, with one item in each list of structs, and collects its variations.
type skeleton struct {
	definitions definitions
	// Whether optional structs are present.
	full       bool
	variations []variation
}

func (s *skeleton) build(t reflect.Type, path []string, ancestors []reflect.Type) map[string]any {
	object := map[string]any{}
	if slices.Contains(ancestors, t) {
		return object
	}
	ancestors = append(ancestors, t)
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		fieldType, optional := dereference(field.Type), field.Type.Kind() == reflect.Pointer
		fieldPath := slices.Concat(path, []string{name})
		vary := func(values ...any) { s.variations = append(s.variations, variation{fieldPath, values, false}) }
		switch {
		case field.Anonymous || strings.Contains(field.Tag.Get("json"), ",inline"):
			if fieldType.Name() != "TypeMeta" && fieldType.Kind() == reflect.Struct {
				maps.Copy(object, s.build(fieldType, path, ancestors))
			}
		case name == "" || name == "-":
		case isExplored(fieldType) && optional && !s.full:
			vary((&skeleton{definitions: s.definitions, full: true}).build(fieldType, fieldPath, ancestors))
		case isExplored(fieldType):
			object[name] = s.build(fieldType, fieldPath, ancestors)
			if optional {
				vary(nil)
			}
		case fieldType.Kind() == reflect.Slice && isExplored(fieldType.Elem()):
			object[name] = []any{s.build(fieldType.Elem(), slices.Concat(fieldPath, []string{"[]"}), ancestors)}
			s.variations = append(s.variations, variation{fieldPath, []any{nil}, true})
		case name == "containerPort":
			// hostPort defaults to this value, which would be invisible if it were zero.
			object[name] = json.Number("80")
		default:
			if values := valuesToTry(name, fieldType, s.definitions.of(t).Properties[name]); len(values) > 0 {
				vary(values...)
			}
		}
	}
	return object
}

func isExplored(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !slices.Contains(opaqueTypes, t.Name())
}

func valuesToTry(name string, t reflect.Type, schema openAPISchema) []any {
	switch kind := t.Kind(); {
	case t.Name() == "IntOrString":
		return []any{json.Number("1"), "x"}
	case kind == reflect.Slice && t.Elem().Kind() == reflect.String:
		if schema.Items == nil || len(schema.Items.Enum) == 0 {
			return []any{[]any{"x"}}
		}
		var lists []any
		for _, value := range schema.Items.Enum {
			lists = append(lists, []any{value})
		}
		return lists
	case kind == reflect.Map && t.Elem().Name() == "Quantity":
		return []any{map[string]any{"cpu": "2"}}
	case kind == reflect.Map && t.Elem().Kind() == reflect.String:
		return []any{map[string]any{"k": "x"}}
	case kind == reflect.String && len(schema.Enum) > 0:
		return schema.Enum
	case kind == reflect.String && hasKey(stringHints, name):
		return stringHints[name]
	case kind == reflect.String:
		return []any{"x"}
	case kind == reflect.Bool:
		return []any{true, false}
	case kind == reflect.Int || kind == reflect.Int32 || kind == reflect.Int64:
		return []any{json.Number("0"), json.Number("1"), json.Number("7")}
	}
	return nil
}
