package main

import (
	"context"
	"reflect"
	"strings"
	"unsafe"

	"github.com/spf13/pflag"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apiextensions-apiserver/pkg/registry/customresourcedefinition"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/client-go/kubernetes"
	aggregator "k8s.io/kube-aggregator/pkg/apiserver/scheme"
	apiservice "k8s.io/kube-aggregator/pkg/registry/apiservice/etcd"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
)

// strategiesTable builds the REST storage as kube-apiserver would with these flags, and describes each resource and
// subresource. It connects to etcd, but serves nothing.
func strategiesTable(flags []string) map[string]any {
	config := serverConfig(flags)
	table := map[string]any{}
	add := func(scheme *runtime.Scheme, group, version, path string, storage rest.Storage) {
		gv := schema.GroupVersion{Group: group, Version: version}
		resource, subresource, _ := strings.Cut(path, "/")
		store := findStore(reflect.ValueOf(storage), 0)
		table[gv.String()+" "+path] = endpoint{scheme, gv, resource, subresource, storage, store}.describe()
	}

	controlPlane := config.KubeAPIs.ControlPlane
	completed := config.KubeAPIs.Complete()
	providers, err := completed.StorageProviders(kubernetes.NewForConfigOrDie(controlPlane.Generic.LoopbackClientConfig))
	check(err)
	for _, provider := range providers {
		group, err := provider.NewRESTStorage(controlPlane.Extra.APIResourceConfigSource, controlPlane.Generic.RESTOptionsGetter)
		check(err)
		for version, resources := range group.VersionedResourcesStorageMap {
			for path, storage := range resources {
				add(legacyscheme.Scheme, provider.GroupName(), version, path, storage)
			}
		}
	}

	crds, err := customresourcedefinition.NewREST(apiextensions.Scheme, config.ApiExtensions.GenericConfig.RESTOptionsGetter)
	check(err)
	crdStatus := customresourcedefinition.NewStatusREST(apiextensions.Scheme, crds)
	add(apiextensions.Scheme, "apiextensions.k8s.io", "v1", "customresourcedefinitions", crds)
	add(apiextensions.Scheme, "apiextensions.k8s.io", "v1", "customresourcedefinitions/status", crdStatus)

	services := apiservice.NewREST(aggregator.Scheme, config.Aggregator.GenericConfig.RESTOptionsGetter)
	serviceStatus := apiservice.NewStatusREST(aggregator.Scheme, services)
	add(aggregator.Scheme, "apiregistration.k8s.io", "v1", "apiservices", services)
	add(aggregator.Scheme, "apiregistration.k8s.io", "v1", "apiservices/status", serviceStatus)
	return table
}

func serverConfig(flags []string) *app.Config {
	serverOptions := options.NewServerRunOptions()
	parser := pflag.NewFlagSet("strategies", pflag.ContinueOnError)
	for _, set := range serverOptions.Flags().FlagSets {
		parser.AddFlagSet(set)
	}
	check(parser.Parse(flags))
	// This applies --feature-gates.
	check(serverOptions.GenericServerRunOptions.ComponentGlobalsRegistry.Set())
	completed, err := serverOptions.Complete(context.Background())
	check(err)
	config, err := app.NewConfig(completed)
	check(err)
	return config
}

// findStore returns the generic store that a REST handler embeds or points to, or nil.
func findStore(value reflect.Value, depth int) *registry.Store {
	for value.Kind() == reflect.Interface || value.Kind() == reflect.Pointer {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct || !value.CanAddr() || depth > 4 {
		return nil
	}
	if store, ok := value.Addr().Interface().(*registry.Store); ok {
		return store
	}
	for field, content := range value.Fields() {
		name := strings.ToLower(field.Name)
		isStore := dereference(field.Type) == reflect.TypeFor[registry.Store]()
		if isStore || field.Anonymous || name == "store" || name == "rest" || name == "registry" {
			// Most handlers keep the store in an unexported field, which reflection alone cannot read.
			readable := reflect.NewAt(field.Type, unsafe.Pointer(content.UnsafeAddr())).Elem()
			if store := findStore(readable, depth+1); store != nil {
				return store
			}
		}
	}
	return nil
}
