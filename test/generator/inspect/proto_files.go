package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

type protoField struct {
	Name   string `json:"name"`
	Number int    `json:"number"`
	Type   string `json:"type"`
	// "repeated", "map" or empty.
	Label string `json:"label,omitempty"`
	// The key type of a map.
	Key string `json:"key,omitempty"`
	// The JSON name, where it differs from Name.
	JSON *string `json:"json,omitempty"`
	// JSON has the fields of this message directly in the parent.
	Inline bool `json:"inline,omitempty"`
	// The Go field is a pointer, so absent differs from zero.
	Pointer bool `json:"pointer,omitempty"`
	// JSON includes the field even when it is empty.
	Always bool `json:"always,omitempty"`
}

type protoMessage struct {
	Fields []protoField `json:"fields"`
	// The Go type has its own JSON encoding.
	CustomJSON bool `json:"customJSON,omitempty"`
	// "slice" or "map" if the Go type is one, and the message only wraps it.
	Wraps     string `json:"wraps,omitempty"`
	hasGoType bool
}

// The files are generated and use little of the language. parseMessage fails on anything else.
var (
	commentPattern = regexp.MustCompile(`(?s)/\*.*?\*/|//[^\n]*`)
	packagePattern = regexp.MustCompile(`package\s+([\w.]+)\s*;`)
	messagePattern = regexp.MustCompile(`message\s+(\w+)\s*\{([^}]*)\}`)
	fieldPattern   = regexp.MustCompile(`(?:(optional|required|repeated)\s+)?(map<\s*(\w+)\s*,\s*([\w.]+)\s*>|[\w.]+)\s+(\w+)\s*=\s*(\d+)\s*(?:\[[^\]]*\])?\s*;`)
)

// parseProtos reads each package's generated.proto, and returns the messages by full name.
func parseProtos(packages []apiPackage) map[string]*protoMessage {
	bodies := map[string]string{}
	for _, pkg := range packages {
		raw, err := os.ReadFile(filepath.Join(pkg.dir, "generated.proto"))
		check(err)
		text := commentPattern.ReplaceAllString(string(raw), "")
		protoPackage := packagePattern.FindStringSubmatch(text)[1]
		for _, match := range messagePattern.FindAllStringSubmatch(text, -1) {
			bodies[protoPackage+"."+match[1]] = match[2]
		}
	}
	messages := map[string]*protoMessage{}
	for name := range bodies {
		messages[name] = parseMessage(name, bodies)
	}
	return messages
}

func parseMessage(name string, bodies map[string]string) *protoMessage {
	resolve := func(typeName string) string {
		typeName = strings.TrimPrefix(typeName, ".")
		if sibling := parentPath(name) + "." + typeName; hasKey(bodies, sibling) {
			return sibling
		}
		if strings.Contains(typeName, ".") && !hasKey(bodies, typeName) {
			fail("%s refers to the unknown message %s", name, typeName)
		}
		return typeName
	}
	rest := strings.TrimSpace(fieldPattern.ReplaceAllString(bodies[name], ""))
	if rest != "" && !strings.HasPrefix(rest, "option") && !strings.HasPrefix(rest, "reserved") {
		fail("cannot parse this part of %s: %s", name, rest)
	}
	fields := []protoField{}
	for _, match := range fieldPattern.FindAllStringSubmatch(bodies[name], -1) {
		label, typeName, mapKey, mapValue := match[1], match[2], match[3], match[4]
		number, err := strconv.Atoi(match[6])
		check(err)
		field := protoField{Name: match[5], Number: number}
		switch {
		case mapKey != "":
			field.Label, field.Key, field.Type = "map", mapKey, resolve(mapValue)
		case label == "repeated":
			field.Label, field.Type = label, resolve(typeName)
		default:
			field.Type = resolve(typeName)
		}
		fields = append(fields, field)
	}
	slices.SortFunc(fields, func(a, b protoField) int { return a.Number - b.Number })
	return &protoMessage{Fields: fields}
}

func hasKey[V any](m map[string]V, key string) bool {
	_, found := m[key]
	return found
}
