package main

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
)

// endpoint is a resource or subresource in one version.
type endpoint struct {
	scheme                *runtime.Scheme
	gv                    schema.GroupVersion
	resource, subresource string
	storage               rest.Storage
	// nil if the endpoint stores nothing.
	store *registry.Store
}

func (e endpoint) namespaced() bool {
	return e.store.CreateStrategy != nil && e.store.CreateStrategy.NamespaceScoped()
}

// context imitates a request, because some strategies depend on its version or user.
func (e endpoint) context(verb string) context.Context {
	namespace := ""
	if e.namespaced() {
		namespace = fillerNamespace
	}
	ctx := request.WithNamespace(context.Background(), namespace)
	ctx = request.WithUser(ctx, &user.DefaultInfo{Name: "someone", UID: "uid", Groups: []string{"g"}})
	return request.WithRequestInfo(ctx, &request.RequestInfo{
		IsResourceRequest: true, Verb: verb, APIGroup: e.gv.Group, APIVersion: e.gv.Version,
		Resource: e.resource, Subresource: e.subresource, Namespace: namespace, Name: fillerName,
	})
}

func (e endpoint) describe() map[string]any {
	if e.store == nil {
		return map[string]any{"store": false}
	}
	facts := map[string]any{}
	_, facts["watchable"] = e.storage.(rest.Watcher)
	if e.subresource == "" {
		e.describeKeys(facts)
		e.describeDeletion(facts)
		e.describeHooks(facts)
		if _, ok := e.storage.(rest.Creater); ok && e.store.CreateStrategy != nil {
			facts["onCreate"] = e.onCreate()
		}
	}
	if strategy := e.store.UpdateStrategy; strategy != nil {
		facts["allowCreateOnUpdate"] = ask(e.context("update"), strategy.AllowCreateOnUpdate)
		facts["allowUnconditionalUpdate"] = ask(e.context("update"), strategy.AllowUnconditionalUpdate)
		if _, ok := e.storage.(rest.Updater); ok {
			facts["onUpdate"] = e.onUpdate()
		}
	}
	if strategy, ok := e.storage.(rest.ResetFieldsStrategy); ok {
		facts["resetFields"] = resetFields(strategy)
	}
	if strategy, ok := e.storage.(rest.ResetFieldsFilterStrategy); ok && strategy.GetResetFieldsFilter() != nil {
		facts["resetFieldsFilter"] = true
	}
	return facts
}

// ask calls a strategy's method, which takes a context since Kubernetes 1.37.
func ask(ctx context.Context, method any) bool {
	if withoutContext, ok := method.(func() bool); ok {
		return withoutContext()
	}
	return method.(func(context.Context) bool)(ctx)
}

func (e endpoint) describeKeys(facts map[string]any) {
	ctx := e.context("create")
	facts["namespaced"] = e.namespaced()
	facts["keyRoot"] = e.store.KeyRootFunc(request.WithNamespace(ctx, ""))
	key, err := e.store.KeyFunc(ctx, "<name>")
	check(err)
	facts["key"] = strings.Replace(key, "/"+fillerNamespace+"/", "/<namespace>/", 1)
	if e.store.StorageVersioner != nil {
		kinds, _, err := e.scheme.ObjectKinds(e.store.NewFunc())
		check(err)
		if kind, ok := e.store.StorageVersioner.KindForGroupVersionKinds(kinds); ok {
			facts["storageKind"] = kind.GroupVersion().String() + " " + kind.Kind
		}
	}
	if indexed := e.store.PredicateFunc(nil, nil).IndexFields; len(indexed) > 0 {
		facts["indexedFields"] = indexed
	}
}

func (e endpoint) describeDeletion(facts map[string]any) {
	facts["garbageCollected"] = e.store.EnableGarbageCollection
	_, facts["gracefulDelete"] = e.store.DeleteStrategy.(rest.RESTGracefulDeleteStrategy)
	facts["defaultGarbageCollectionPolicy"] = rest.DeleteDependents
	if strategy, ok := e.store.DeleteStrategy.(rest.GarbageCollectionDeleteStrategy); ok {
		facts["defaultGarbageCollectionPolicy"] = strategy.DefaultGarbageCollectionPolicy(e.context("delete"))
	}
	if e.store.ReturnDeletedObject {
		facts["deleteReturnsObject"] = true
	}
	if e.store.TTLFunc != nil {
		seconds, err := e.store.TTLFunc(e.store.NewFunc(), 0, false)
		check(err)
		facts["ttlSeconds"] = seconds
	}
}

// describeHooks names the store's hooks. They mark behaviour that the table cannot express.
func (e endpoint) describeHooks(facts map[string]any) {
	var hooks []string
	store := reflect.ValueOf(e.store).Elem()
	// By name, because not every release has every hook.
	for name, field := range map[string]string{
		"beginCreate":        "BeginCreate",
		"afterCreate":        "AfterCreate",
		"beginUpdate":        "BeginUpdate",
		"afterUpdate":        "AfterUpdate",
		"afterDelete":        "AfterDelete",
		"decorator":          "Decorator",
		"deleteDuringUpdate": "ShouldDeleteDuringUpdate",
	} {
		if hook := store.FieldByName(field); hook.IsValid() && !hook.IsNil() {
			hooks = append(hooks, name)
		}
	}
	if len(hooks) > 0 {
		slices.Sort(hooks)
		facts["hooks"] = hooks
	}
}

// resetFields returns, by API version, the paths that server-side apply does not let a manager own.
func resetFields(strategy rest.ResetFieldsStrategy) map[string][]string {
	byVersion := map[string][]string{}
	for version, set := range strategy.GetResetFields() {
		paths := []string{}
		// No import of the set's package, whose major version differs between releases.
		for path := range set.All() {
			paths = append(paths, strings.TrimPrefix(path.String(), "."))
		}
		slices.Sort(paths)
		byVersion[string(version)] = paths
	}
	return byVersion
}
