package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	jsonType     = runtime.ContentTypeJSON
	protobufType = runtime.ContentTypeProtobuf
)

// client uses client-go's transport only. Decoding responses would take CPU from the server, and retries would hide errors.
type client struct {
	http      *http.Client
	host      string
	namespace string
}

// connect also creates the namespace of this run.
func connect(kubeconfig string, http2 bool) *client {
	config := must(clientcmd.BuildConfigFromFlags("", kubeconfig))
	config.UserAgent = "load"
	if !http2 {
		config.NextProtos = []string{"http/1.1"}
	}
	c := &client{must(rest.HTTPClientFor(config)), config.Host, "load-" + rand.String(8)}
	c.send("POST", "/api/v1/namespaces", jsonType, named(c.namespace))
	return c
}

func (c *client) path(resource string) string {
	return fmt.Sprintf("/api/v1/namespaces/%s/%s", c.namespace, resource)
}

// open returns the body of a successful response, or of one with the tolerated status.
func (c *client) open(method, path, contentType string, body []byte, tolerated int) io.ReadCloser {
	request := must(http.NewRequest(method, c.host+path, bytes.NewReader(body)))
	accept := jsonType
	if contentType == protobufType {
		accept = protobufType
	}
	request.Header.Set("Accept", accept)
	if body != nil {
		request.Header.Set("Content-Type", contentType)
	}
	response := must(c.http.Do(request))
	failed := response.StatusCode/100 != 2 && response.StatusCode != tolerated
	if got := response.Header.Get("Content-Type"); failed || got != accept {
		log.Fatalf("%s %s: %s, %s: %.500q", method, path, response.Status, got, must(io.ReadAll(response.Body)))
	}
	return response.Body
}

// send returns the length of the response.
func (c *client) send(method, path, contentType string, body []byte) int64 {
	response := c.open(method, path, contentType, body, 0)
	defer response.Close()
	return must(io.Copy(io.Discard, response))
}

func (c *client) get(path string, minBytes int64) {
	if length := c.send("GET", path, "", nil); length < minBytes {
		log.Fatalf("GET %s: %d bytes, expected at least %d", path, length, minBytes)
	}
}
