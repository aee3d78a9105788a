package main

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Longer values are filler that a strategy moved around, and say nothing.
const maxValueLength = 200

func (e endpoint) filled(f filler) runtime.Object {
	return f.object(e.store.NewFunc())
}

// served returns the JSON form of an internal object in the endpoint's version.
func (e endpoint) served(object runtime.Object) any {
	converted, err := e.scheme.ConvertToVersion(object.DeepCopyObject(), e.gv)
	check(err)
	return toTree(converted)
}

// onCreate returns the paths that creation sets, or clears (nil).
func (e endpoint) onCreate() map[string]any {
	object := e.filled(original)
	before := e.served(object)
	e.store.CreateStrategy.PrepareForCreate(e.context("create"), object)
	return changes(before, e.served(object))
}

func (e endpoint) update(object runtime.Object) {
	e.store.UpdateStrategy.PrepareForUpdate(e.context("update"), object, e.filled(original))
}

// onUpdate changes every field at once, and returns which paths the strategy restores and which it sets.
func (e endpoint) onUpdate() map[string]any {
	object := e.filled(modified)
	stored, sent := e.served(e.filled(original)), e.served(object)
	e.update(object)
	result := e.served(object)
	sinceStored := changes(stored, result)
	restored, sets := []string{}, map[string]any{}
	for path, value := range changes(sent, result) {
		switch {
		case strings.HasPrefix(path, "metadata.annotations.") && path != "metadata.annotations.k":
			// Conversion added this annotation to carry a field that the version lacks.
		case hasKey(sinceStored, path):
			sets[path] = value
		default:
			restored = append(restored, path)
		}
	}
	facts := map[string]any{"keepsOld": collapse(restored, stored, sent), "generationRises": e.generationRises()}
	if len(sets) > 0 {
		facts["sets"] = sets
	}
	return facts
}

// generationRises changes one top-level field at a time, and returns those that increment metadata.generation.
func (e endpoint) generationRises() []string {
	names := []string{}
	for field, changed := range reflect.ValueOf(e.filled(modified)).Elem().Fields() {
		if field.Name == "TypeMeta" || !field.IsExported() {
			continue
		}
		object := e.filled(original)
		metadata := object.(metav1.Object)
		name := strings.ToLower(field.Name[:1]) + field.Name[1:]
		if field.Name == "ObjectMeta" {
			name = "metadata.labels/annotations"
			metadata.SetLabels(map[string]string{"k": modified.text})
			metadata.SetAnnotations(map[string]string{"k": modified.text})
		} else {
			reflect.ValueOf(object).Elem().FieldByIndex(field.Index).Set(changed)
		}
		e.update(object)
		if metadata.GetGeneration() == fillerGeneration+1 {
			names = append(names, name)
		}
	}
	return names
}

// changes returns the new value of each path at which two trees differ; nil if it was removed.
func changes(before, after any) map[string]any {
	found := map[string]any{}
	var compare func(before, after any, path string)
	compare = func(before, after any, path string) {
		oldObject, wasObject := before.(map[string]any)
		newObject, isObject := after.(map[string]any)
		oldList, wasList := before.([]any)
		newList, isList := after.([]any)
		switch {
		case reflect.DeepEqual(before, after):
		case wasObject && isObject:
			both := maps.Clone(oldObject)
			maps.Copy(both, newObject)
			for key := range both {
				compare(oldObject[key], newObject[key], childPath(path, key))
			}
		case wasList && isList && len(oldList) == len(newList):
			for i := range oldList {
				compare(oldList[i], newList[i], path+"[]")
			}
		default:
			found[path] = abbreviate(maskNow(after))
		}
	}
	compare(before, after, "")
	return found
}

func abbreviate(value any) any {
	if len(toJSON(value)) > maxValueLength {
		return "(changed)"
	}
	return value
}

// collapse replaces restored paths with their highest ancestor below which every changed leaf was restored.
func collapse(restored []string, stored, sent any) []string {
	var accepted []string
	storedLeaves := leaves(stored)
	for leaf, value := range leaves(sent) {
		wasRestored := slices.ContainsFunc(restored, func(path string) bool { return isWithin(leaf, path) })
		if !wasRestored && !hasValue(storedLeaves, leaf, value) {
			accepted = append(accepted, leaf)
		}
	}
	isWhollyRestored := func(path string) bool {
		return path != "" && !slices.ContainsFunc(accepted, func(leaf string) bool { return isWithin(leaf, path) })
	}
	paths := []string{}
	for _, path := range restored {
		for isWhollyRestored(parentPath(path)) {
			path = parentPath(path)
		}
		paths = append(paths, path)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
