package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// toTree returns the JSON form of a value as maps, slices and scalars.
func toTree(value any) any {
	raw, err := json.Marshal(value)
	check(err)
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var tree any
	check(decoder.Decode(&tree))
	return tree
}

func toJSON(value any) string {
	raw, err := json.Marshal(value)
	check(err)
	return string(raw)
}

func childPath(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func parentPath(path string) string {
	return path[:max(strings.LastIndex(path, "."), 0)]
}

// isWithin reports whether path is ancestor or lies below it.
func isWithin(path, ancestor string) bool {
	return path == ancestor || strings.HasPrefix(path, ancestor+".") || strings.HasPrefix(path, ancestor+"[")
}

// leaves returns a tree's scalars and empty containers by path. The first item of a list is "[]", the second "[1]".
func leaves(tree any) map[string]any {
	found := map[string]any{}
	var walk func(value any, path string)
	walk = func(value any, path string) {
		switch node := value.(type) {
		case map[string]any:
			if len(node) == 0 {
				found[path] = node
			}
			for key, child := range node {
				walk(child, childPath(path, key))
			}
		case []any:
			if len(node) == 0 {
				found[path] = node
			}
			for i, child := range node {
				if i == 0 {
					walk(child, path+"[]")
				} else {
					walk(child, fmt.Sprintf("%s[%d]", path, i))
				}
			}
		default:
			found[path] = node
		}
	}
	walk(tree, "")
	return found
}

// withValue returns a copy of the tree with the field at path set, or removed if value is nil.
func withValue(tree any, path []string, value any) any {
	root := toTree(tree)
	node := root
	for _, step := range path[:len(path)-1] {
		if step == "[]" {
			node = node.([]any)[0]
		} else {
			node = node.(map[string]any)[step]
		}
	}
	if parent, key := node.(map[string]any), path[len(path)-1]; value == nil {
		delete(parent, key)
	} else {
		parent[key] = value
	}
	return root
}

var started = time.Now().Truncate(time.Second)

// maskNow replaces a timestamp that upstream's code took from the clock, which would differ in every run.
func maskNow(value any) any {
	if text, ok := value.(string); ok {
		if at, err := time.Parse(time.RFC3339, text); err == nil && !at.Before(started) && !at.After(time.Now()) {
			return "<now>"
		}
	}
	return value
}
