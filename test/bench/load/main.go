// Command load runs one workload against one API server and prints its figures as JSON.
// Any failed request, and any lost, repeated or reordered event, makes it exit with status 1.
package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
	"strings"
	"time"
)

func main() {
	log.SetFlags(0)
	kubeconfig := flag.String("kubeconfig", "", "kubeconfig of the server")
	name := flag.String("workload", "", "name of the workload")
	pids := flag.String("pids", "", "the server's process ids, separated by commas, for CPU time (Linux)")
	duration := flag.Duration("duration", 5*time.Second, "how long to send requests")
	http2 := flag.Bool("http2", false, "allow HTTP/2")
	flag.Parse()
	log.SetPrefix(*name + ": ")

	workload, found := workloads[*name]
	if !found {
		log.Fatal("no such workload")
	}
	m := &meter{duration: *duration, pids: strings.Fields(strings.ReplaceAll(*pids, ",", " "))}
	workload(connect(*kubeconfig, *http2), m)
	check(json.NewEncoder(os.Stdout).Encode(m.figures()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
