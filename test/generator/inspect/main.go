// Command inspect prints, as JSON, facts about the Kubernetes release that it is linked against.
// test/reference/build.sh builds it. It must run in the folder of the Go module that it was built with.
//
//	inspect protobuf | go-types | field-order | features
//	inspect internal-types PACKAGE.TYPE...
//	inspect defaults TYPES_JSON
//	inspect strategies KUBE_APISERVER_FLAG...
package main

import (
	"encoding/json"
	"fmt"
	"os"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apimachinery/pkg/runtime"
	aggregator "k8s.io/kube-aggregator/pkg/apiserver/scheme"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
)

// schemes are those of the three servers inside kube-apiserver.
var schemes = []*runtime.Scheme{legacyscheme.Scheme, apiextensions.Scheme, aggregator.Scheme}

// pair is a key and its value. Lists of pairs keep an order that Go's maps would lose.
type pair [2]any

func check(err error) {
	if err != nil {
		fail("%v", err)
	}
}

func fail(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(1)
}

func run(command string, args []string) any {
	switch {
	case command == "protobuf":
		return protobufTable()
	case command == "go-types":
		return goTypes()
	case command == "field-order":
		return fieldOrder()
	case command == "features":
		return featureGates()
	case command == "internal-types":
		return internalTypes(args)
	case command == "defaults" && len(args) == 1:
		return defaultsTable(args[0])
	case command == "strategies":
		return strategiesTable(args)
	}
	fail("unknown command or wrong arguments: %s %v", command, args)
	return nil
}

func main() {
	if len(os.Args) < 2 {
		fail("usage: inspect COMMAND [ARGUMENT...]")
	}
	check(json.NewEncoder(os.Stdout).Encode(run(os.Args[1], os.Args[2:])))
}
