package main

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	discoveryv2 "k8s.io/api/apidiscovery/v2"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// unregisteredTypes appear in requests, responses or annotations, though no registered kind need contain them.
var unregisteredTypes = []any{
	runtime.Unknown{}, runtime.TypeMeta{}, runtime.RawExtension{},
	metav1.APIGroupList{}, metav1.APIResourceList{}, metav1.APIVersions{}, metav1.ApplyOptions{}, metav1.Duration{},
	metav1.GroupKind{}, metav1.GroupVersion{}, metav1.List{}, metav1.PartialObjectMetadataList{}, metav1.Patch{},
	metav1.RootPaths{}, metav1.Status{}, metav1.Table{}, metav1.TableOptions{}, metav1.Timestamp{}, metav1.TypeMeta{},
	discoveryv2.APIGroupDiscoveryList{},
	autoscalingv1.MetricSpec{}, autoscalingv1.MetricStatus{}, autoscalingv1.HorizontalPodAutoscalerCondition{},
}

// protobufTable returns the messages of the .proto files, with what their Go types say about the JSON form.
func protobufTable() map[string]any {
	messages := parseProtos(apiPackages())
	roots := kindTypes(func(version string) bool { return version != runtime.APIVersionInternal })
	for _, value := range unregisteredTypes {
		roots = append(roots, reflect.TypeOf(value))
	}
	for t := range reachableTypes(roots) {
		if message, found := messages[messageName(t.PkgPath(), t.Name())]; found {
			message.addGoType(t)
		}
	}
	withoutGoType := []string{}
	for name, message := range messages {
		if !message.hasGoType {
			withoutGoType = append(withoutGoType, name)
		}
	}
	slices.Sort(withoutGoType)
	return map[string]any{"messages": messages, "withoutGoType": withoutGoType}
}

func fieldNumber(tag reflect.StructTag) (int, bool) {
	parts := strings.Split(tag.Get("protobuf"), ",")
	if len(parts) < 2 {
		return 0, false
	}
	number, err := strconv.Atoi(parts[1])
	return number, err == nil
}

func (m *protoMessage) addGoType(t reflect.Type) {
	m.hasGoType = true
	pointer := reflect.PointerTo(t)
	m.CustomJSON = pointer.Implements(reflect.TypeFor[json.Marshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	switch t.Kind() {
	case reflect.Slice, reflect.Map:
		m.Wraps = t.Kind().String()
	case reflect.Struct:
		for field := range t.Fields() {
			number, tagged := fieldNumber(field.Tag)
			if i := slices.IndexFunc(m.Fields, func(f protoField) bool { return f.Number == number }); tagged && i >= 0 {
				m.Fields[i].addGoField(field)
			}
		}
	}
}

func (f *protoField) addGoField(field reflect.StructField) {
	tag := strings.Split(field.Tag.Get("json"), ",")
	name, options := tag[0], tag[1:]
	// encoding/json ignores omitempty on a struct.
	omitted := slices.Contains(options, "omitzero") ||
		slices.Contains(options, "omitempty") && field.Type.Kind() != reflect.Struct
	f.Inline = slices.Contains(options, "inline") || field.Anonymous && name == ""
	if !f.Inline && name != f.Name {
		f.JSON = &name
	}
	f.Always = !omitted && !f.Inline && name != "-"
	f.Pointer = field.Type.Kind() == reflect.Pointer
}
