package main

import (
	"fmt"
	"net/http"
)

const clients = 16

type workload func(*client, *meter)

var workloads = map[string]workload{
	"create":    create,
	"get":       get,
	"update":    update,
	"contended": contended,
	"apply":     apply,
	"list":      list,
	"watch":     watch,
	"pods":      createPods(protobufType),
	"pods-json": createPods(jsonType),
}

// fill creates the ConfigMaps map-0 to map-(count-1) and returns the path of their collection.
func fill(c *client, count int) string {
	collection := c.path("configmaps")
	inParallel(clients, func(client int) {
		for n := client; n < count; n += clients {
			c.send("POST", collection, jsonType, configMap(n, ""))
		}
	})
	return collection
}

func create(c *client, m *meter) {
	m.measure(clients, func(_, n int) { c.send("POST", c.path("configmaps"), jsonType, configMap(n, "")) })
}

func get(c *client, m *meter) {
	const objects = 100
	collection := fill(c, objects)
	m.measure(clients, func(_, n int) { c.get(fmt.Sprint(collection, "/map-", n%objects), fillerBytes) })
}

func update(c *client, m *meter) {
	collection := fill(c, clients)
	m.measure(clients, func(client, n int) {
		c.send("PUT", fmt.Sprint(collection, "/map-", client), jsonType, configMap(client, fmt.Sprint(n)))
	})
}

func contended(c *client, m *meter) {
	object := fill(c, 1) + "/map-0"
	m.measure(clients, func(client, n int) {
		c.send("PATCH", object, "application/merge-patch+json", fmt.Appendf(nil, `{"data":{"client%d":"%d"}}`, client, n))
	})
}

func apply(c *client, m *meter) {
	const path = "/apis/apps/v1/namespaces/%s/deployments/server-%d?force=true&fieldManager=load"
	m.measure(clients, func(client, n int) {
		c.send("PATCH", fmt.Sprintf(path, c.namespace, client), "application/apply-patch+yaml", deployment(client, n))
	})
}

func list(c *client, m *meter) {
	const objects = 500
	collection := fill(c, objects)
	path := collection + "?resourceVersion=0"
	// A cache or follower may lag behind the last create; a consistent list gives it time to catch up.
	c.get(collection, objects*fillerBytes)
	m.measure(clients/2, func(_, _ int) { c.get(path, objects*fillerBytes) })
}

func createPods(contentType string) workload {
	return func(c *client, m *meter) {
		// Gunwale creates this account by itself; kube-apiserver alone does not.
		c.open("POST", c.path("serviceaccounts"), jsonType, named("default"), http.StatusConflict).Close()
		m.measure(clients, func(_, n int) { c.send("POST", c.path("pods"), contentType, encode(pod(n), contentType)) })
	}
}
