package main

import (
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
)

const (
	fillerName       = "n"
	fillerNamespace  = "ns"
	fillerGeneration = 5
	maxFillDepth     = 14
)

// filler sets every field of an object, so that whatever a strategy clears or restores is visible.
// The result is not a valid object.
type filler struct {
	text     string
	flag     bool
	number   int64
	quantity int32
	time     time.Time
}

// The two fillers differ in every value. They make the stored object and the update.
var (
	original = filler{"x", true, 7, 1, time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	modified = filler{"y", false, 9, 2, time.Date(2026, 1, 2, 4, 4, 5, 0, time.UTC)}
)

func (f filler) object(empty runtime.Object) runtime.Object {
	f.fill(reflect.ValueOf(empty).Elem(), 0, nil)
	return empty
}

func (f filler) fill(value reflect.Value, depth int, ancestors []reflect.Type) {
	t := value.Type()
	if depth > maxFillDepth || slices.Contains(ancestors, t) || f.fillSpecial(value.Addr().Interface()) {
		return
	}
	switch t.Kind() {
	case reflect.Pointer:
		value.Set(reflect.New(t.Elem()))
		f.fill(value.Elem(), depth+1, append(ancestors, t))
	case reflect.Struct:
		for field, content := range value.Fields() {
			if field.IsExported() {
				f.fill(content, depth+1, ancestors)
			}
		}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			value.SetBytes([]byte(f.text))
			return
		}
		value.Set(reflect.MakeSlice(t, 1, 1))
		f.fill(value.Index(0), depth+1, append(ancestors, t))
	case reflect.Map:
		key, item := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		// Both fillers use the same key, so that their objects have the same paths.
		original.fill(key, depth+1, nil)
		f.fill(item, depth+1, append(ancestors, t))
		value.Set(reflect.MakeMap(t))
		value.SetMapIndex(key, item)
	case reflect.String:
		value.SetString(f.text)
	case reflect.Bool:
		value.SetBool(f.flag)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		value.SetInt(f.number)
	case reflect.Float64:
		value.SetFloat(float64(f.number))
	}
}

// fillSpecial handles the types that could not be encoded, or would identify another object, if filled field by field.
func (f filler) fillSpecial(pointer any) (handled bool) {
	switch target := pointer.(type) {
	case *metav1.Time:
		target.Time = f.time
	case *metav1.MicroTime:
		target.Time = f.time
	case *resource.Quantity:
		target.Set(int64(f.quantity))
	case *intstr.IntOrString:
		target.IntVal = f.quantity
	case *metav1.ObjectMeta:
		*target = metav1.ObjectMeta{
			Name: fillerName, Namespace: fillerNamespace, Generation: fillerGeneration, ResourceVersion: "1", UID: "u",
			Labels:          map[string]string{"k": f.text},
			Annotations:     map[string]string{"k": f.text},
			Finalizers:      []string{f.text},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "K", Name: f.text, UID: types.UID(f.text)}},
		}
	case *runtime.RawExtension, *runtime.Unknown, *metav1.TypeMeta, *metav1.ListMeta:
	default:
		return false
	}
	return true
}
