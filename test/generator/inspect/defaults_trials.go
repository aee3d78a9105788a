package main

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
)

type defaultEntry struct {
	// The value of an absent field whose parent is present.
	Default any `json:"default,omitempty"`
	// Other outcomes. Each trial changes one field, so a default with two causes is missed.
	When []condition `json:"when,omitempty"`
	// "bare": only while all optional structs are absent. "full": only while all are present.
	Only string `json:"only,omitempty"`
	// Where the entries below this path are.
	SameAs string `json:"sameAs,omitempty"`
}

// condition says that the default is Gives, or that there is none, when the field Set has Value.
type condition struct {
	Set   string `json:"set"`
	Value any    `json:"value"`
	Gives any    `json:"gives,omitempty"`
}

// defaulter runs the defaulting functions of one kind.
type defaulter struct {
	scheme *runtime.Scheme
	goType reflect.Type
}

// baseline is a skeleton and what defaulting makes of it.
type baseline struct {
	tree          any
	variations    []variation
	added, result map[string]any
}

// apply returns the leaves that defaulting added or changed, and all leaves afterwards.
func (d defaulter) apply(tree any) (added, result map[string]any) {
	object := reflect.New(d.goType).Interface().(runtime.Object)
	check(json.Unmarshal([]byte(toJSON(tree)), object))
	before := leaves(toTree(object))
	d.scheme.Default(object)
	added, result = map[string]any{}, leaves(toTree(object))
	for path, value := range result {
		if !hasValue(before, path, value) {
			added[path] = maskNow(value)
		}
	}
	return added, result
}

func hasValue(leaves map[string]any, path string, value any) bool {
	return hasKey(leaves, path) && reflect.DeepEqual(leaves[path], value)
}

func (d defaulter) baseline(schemas definitions, full bool) baseline {
	builder := &skeleton{definitions: schemas, full: full}
	tree := builder.build(d.goType, nil, nil)
	added, result := d.apply(tree)
	return baseline{tree, builder.variations, added, result}
}

// explore returns the kind's defaults by path. It does not vary the fields that skip accepts.
func (d defaulter) explore(schemas definitions, skip func(path string) bool) map[string]*defaultEntry {
	bare, full := d.baseline(schemas, false), d.baseline(schemas, true)
	entries := compareBaselines(bare, full)
	full.variations = slices.DeleteFunc(full.variations, bare.hasTried)
	for _, base := range []baseline{bare, full} {
		for _, variation := range base.variations {
			if !skip(variation.name()) {
				d.addConditions(entries, base, variation)
			}
		}
	}
	for _, entry := range entries {
		slices.SortFunc(entry.When, func(a, b condition) int { return strings.Compare(toJSON(a), toJSON(b)) })
		entry.When = slices.CompactFunc(entry.When, func(a, b condition) bool { return toJSON(a) == toJSON(b) })
	}
	return entries
}

func (v variation) name() string {
	return strings.ReplaceAll(strings.Join(v.path, "."), ".[]", "[]")
}

// hasTried reports whether the baseline varies the same scalar or list of scalars.
func (b baseline) hasTried(v variation) bool {
	return v.values[0] != nil && slices.ContainsFunc(b.variations, func(own variation) bool {
		_, isObject := own.values[0].(map[string]any)
		return !isObject && slices.Equal(own.path, v.path)
	})
}

func (b baseline) contains(path string) bool {
	for leaf := range b.result {
		if isWithin(leaf, path) {
			return true
		}
	}
	return path == ""
}

func compareBaselines(bare, full baseline) map[string]*defaultEntry {
	entries := map[string]*defaultEntry{}
	for path, value := range full.added {
		entries[path] = &defaultEntry{Default: value}
		if bare.contains(parentPath(path)) {
			entries[path].Only = "full"
		}
	}
	for path, value := range bare.added {
		entry := &defaultEntry{Default: value}
		if !hasValue(full.added, path, value) {
			entry.Only = "bare"
			if other, found := full.added[path]; found {
				entry.When = []condition{{Set: "(all optional objects)", Gives: other}}
			}
		}
		entries[path] = entry
	}
	return entries
}

// addConditions tries each value of a variation, and records the defaults elsewhere that it changes.
func (d defaulter) addConditions(entries map[string]*defaultEntry, base baseline, v variation) {
	varied := v.name()
	unrelated := func(path string) bool { return !isWithin(path, varied) && !isWithin(varied, path) }
	for _, value := range v.values {
		added, _ := d.apply(withValue(base.tree, v.path, value))
		record := func(path string) {
			if entries[path] == nil {
				entries[path] = &defaultEntry{}
			}
			entries[path].When = append(entries[path].When, condition{varied, summarize(value), added[path]})
		}
		for path, usual := range base.added {
			if !hasValue(added, path, usual) && unrelated(path) {
				record(path)
			}
		}
		for path := range added {
			// Removing a list can reveal a default for the list itself.
			if !hasKey(base.added, path) && (unrelated(path) || v.isList && isWithin(path, varied)) {
				record(path)
			}
		}
	}
}

func summarize(value any) any {
	switch value.(type) {
	case nil:
		return "(absent)"
	case map[string]any:
		return "(present)"
	}
	return value
}
