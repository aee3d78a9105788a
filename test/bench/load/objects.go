package main

import (
	"encoding/json"
	"fmt"
	"strings"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
)

const fillerBytes = 900

var filler = strings.Repeat("f", fillerBytes)

func named(name string) []byte {
	return fmt.Appendf(nil, `{"metadata":{"name":%q}}`, name)
}

// configMap is about 1 KB.
func configMap(n int, note string) []byte {
	const format = `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"map-%d"},"data":{"filler":"%s","note":"%s"}}`
	return fmt.Appendf(nil, format, n, filler, note)
}

func deployment(n, replicas int) []byte {
	const container = `{"name":"server","image":"server:2","ports":[{"containerPort":8080}],` +
		`"readinessProbe":{"httpGet":{"port":8080,"path":"/ready"}},"resources":{"requests":{"cpu":"250m","memory":"128Mi"}}}`
	const labels = `{"tier":"backend"}`
	const template = `{"metadata":{"labels":` + labels + `},"spec":{"containers":[` + container + `]}}`
	const format = `{"kind":"Deployment","apiVersion":"apps/v1","metadata":{"name":"server-%d","labels":` + labels + `},` +
		`"spec":{"replicas":%d,"selector":{"matchLabels":` + labels + `},"template":` + template + `}}`
	return fmt.Appendf(nil, format, n, replicas)
}

// pod is about 6 KB as JSON, once it has its defaults and managed fields.
func pod(n int) *core.Pod {
	env := make([]core.EnvVar, 30)
	for i := range env {
		env[i] = core.EnvVar{Name: fmt.Sprint("VARIABLE", i), Value: fmt.Sprintf("%020d%020d", n, i)}
	}
	return &core.Pod{
		TypeMeta:   meta.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: meta.ObjectMeta{Name: fmt.Sprint("pod-", n), Labels: map[string]string{"app": fmt.Sprint("app-", n%1000)}},
		Spec: core.PodSpec{
			NodeName:   fmt.Sprint("node-", n%500),
			Containers: []core.Container{{Name: "server", Image: "server:2", Env: env}},
		},
	}
}

func encode(object runtime.Object, contentType string) []byte {
	if contentType == protobufType {
		return must(runtime.Encode(protobuf.NewSerializer(nil, nil), object))
	}
	return must(json.Marshal(object))
}
