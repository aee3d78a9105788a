// Command quiet watches ConfigMaps with client-go, for test/edge/quiet-clients.slow.ts.
// usage: quiet json|protobuf gzip|identity RESOURCE-VERSION TIMEOUT-SECONDS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	// Typed clients prefer protobuf by default.
	if os.Args[1] == "json" {
		config.ContentType = "application/json"
	}
	config.DisableCompression = os.Args[2] == "identity"
	seconds := must(strconv.ParseInt(os.Args[4], 10, 64))
	options := metav1.ListOptions{ResourceVersion: os.Args[3], TimeoutSeconds: &seconds}
	watch := must(must(kubernetes.NewForConfig(config)).CoreV1().ConfigMaps("default").Watch(context.Background(), options))
	fmt.Println("open")
	for event := range watch.ResultChan() {
		object, ok := event.Object.(*corev1.ConfigMap)
		if !ok {
			log.Fatalf("%s: %v", event.Type, event.Object)
		}
		fmt.Println(event.Type, object.Name)
	}
	fmt.Println("end")
}
