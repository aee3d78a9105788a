package main

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/controlplane"
)

var podTemplatePath = regexp.MustCompile(`^(spec\.)?(jobTemplate\.spec\.)?template\.spec\.`)

// defaultsTable returns the defaults of each kind that is served by default, found by running upstream's defaulting.
func defaultsTable(typesFile string) map[string]map[string]*defaultEntry {
	raw, err := os.ReadFile(typesFile)
	check(err)
	var types struct{ Definitions definitions }
	check(json.Unmarshal(raw, &types))
	enabled := controlplane.DefaultAPIResourceConfigSource()
	table := map[string]map[string]*defaultEntry{}
	for _, scheme := range schemes {
		for gvk, t := range scheme.AllKnownTypes() {
			// The default configuration does not cover the extension server and the aggregator.
			served := gvk.Version == "v1"
			if scheme == legacyscheme.Scheme {
				served = enabled.ResourceEnabled(gvk.GroupVersion().WithResource("any"))
			}
			if served && hasObjectMeta(t) {
				table[gvk.GroupVersion().String()+" "+gvk.Kind] = defaultsOf(gvk, defaulter{scheme, t}, types.Definitions)
			}
		}
	}
	return table
}

func hasObjectMeta(t reflect.Type) bool {
	_, isObject := reflect.New(t).Interface().(metav1.Object)
	return isObject && !strings.HasPrefix(t.PkgPath(), "k8s.io/apimachinery")
}

// defaultsOf lists a pod template's defaults only for PodTemplate. Other kinds refer to that entry.
func defaultsOf(gvk schema.GroupVersionKind, d defaulter, schemas definitions) map[string]*defaultEntry {
	isShared := func(path string) bool { return gvk.Kind != "PodTemplate" && podTemplatePath.MatchString(path) }
	entries := map[string]*defaultEntry{}
	for path, entry := range d.explore(schemas, isShared) {
		if isShared(path) {
			template := strings.TrimSuffix(podTemplatePath.FindString(path), ".")
			entries[template] = &defaultEntry{SameAs: "v1 PodTemplate template.spec"}
		} else if !hasKey(entries, path) {
			entries[path] = entry
		}
	}
	return entries
}
