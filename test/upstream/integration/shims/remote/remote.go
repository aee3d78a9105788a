// Package remote asks the runner for servers, in place of starting them inside the test process.
package remote

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sort"

	"github.com/spf13/pflag"
	"k8s.io/apiserver/pkg/util/compatibility"
	"k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/rest"
	components "k8s.io/component-base/compatibility"
	gatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/component-base/metrics/legacyregistry"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
)

// Reply is the runner's response to any call.
type Reply struct {
	ID, Host, Token, CAFile, Dir string
	Error, Skip                  string
	BuiltIn                      bool
}

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Call returns a transport failure in Error.
func Call(action string, request map[string]any) (reply Reply) {
	body, _ := json.Marshal(request)
	response, err := client.Post(os.Getenv("INTEGRATION_RUNNER")+"/"+action, "application/json", bytes.NewReader(body))
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(response.Body).Decode(&reply)
	}
	if err != nil {
		reply.Error = err.Error()
	}
	return reply
}

// Options returns kube-apiserver's options, and flags that are bound to them.
func Options() (*options.ServerRunOptions, *pflag.FlagSet) {
	result, registry := options.NewServerRunOptions(), components.NewComponentGlobalsRegistry()
	registry.ComponentGlobalsOrRegister("kube", emulatedVersion(), feature.DefaultMutableFeatureGate.DeepCopy())
	result.GenericServerRunOptions.ComponentGlobalsRegistry = registry
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, group := range result.Flags().FlagSets {
		flags.AddFlagSet(group)
	}
	return result, flags
}

// Parse sets the flags, and returns each argument as --NAME=VALUE.
func Parse(flags *pflag.FlagSet, args []string) (joined []string, err error) {
	err = flags.ParseAll(args, func(flag *pflag.Flag, value string) error {
		joined = append(joined, "--"+flag.Name+"="+value)
		return flags.Set(flag.Name, value)
	})
	return joined, err
}

// gateFlags passes on what the test has switched in its own process.
func gateFlags() (args []string) {
	gates := feature.DefaultMutableFeatureGate
	for name, spec := range gates.GetAll() {
		if on := gates.Enabled(name); on != spec.Default && name != "AllAlpha" && name != "AllBeta" {
			args = append(args, fmt.Sprintf("--feature-gates=%s=%t", name, on))
		}
	}
	sort.Strings(args)
	version := gates.EmulationVersion()
	return append(args, fmt.Sprintf("--emulated-version=%d.%d", version.Major(), version.Minor()))
}

// Start skips the test if the server refuses a flag. Servers with the same non-empty store share their objects.
func Start(t any, dir, store string, args []string) (*rest.Config, func(), error) {
	reply := Call("start", map[string]any{"dir": dir, "store": store, "args": append(gateFlags(), args...)})
	if reply.Skip != "" {
		t.(interface{ Skip(...any) }).Skip(reply.Skip)
	}
	if reply.Error != "" {
		return nil, nil, errors.New(reply.Error)
	}
	ca, err := os.ReadFile(reply.CAFile)
	config := &rest.Config{Host: reply.Host, BearerToken: reply.Token, QPS: -1, DisableCompression: true}
	config.CAData, config.ContentType = ca, "application/vnd.kubernetes.protobuf"
	return config, func() { Call("stop", map[string]any{"id": reply.ID}) }, err
}

// EnableAllGates turns on the alpha and beta gates until the test ends, but keeps client-go from sending CBOR.
func EnableAllGates(t gatetesting.TB) {
	gatetesting.SetFeatureGatesDuringTest(t, feature.DefaultFeatureGate, gatetesting.FeatureOverrides{"AllAlpha": true, "AllBeta": true, "ClientsPreferCBOR": false})
}

// SwitchGates gives the test's current gates to its latest server, if it has one.
func SwitchGates() {
	if reply := Call("switch", map[string]any{"args": gateFlags()}); reply.Error != "" {
		panic(reply.Error)
	}
}

// OwnMetrics returns the metrics of the test's process.
func OwnMetrics() ([]byte, error) {
	recorder := httptest.NewRecorder()
	legacyregistry.Handler().ServeHTTP(recorder, httptest.NewRequest("GET", "/metrics", nil))
	return recorder.Body.Bytes(), nil
}

// HasBuiltIn reports whether the server's controllers replace upstream's in this test.
func HasBuiltIn() bool {
	return os.Getenv("INTEGRATION_BUILT_IN") != ""
}

// Controller runs upstream's controller, or lets the built-in ones behind that lease work until the context ends.
func Controller(ctx context.Context, lease string, upstream func()) {
	reply := Call("release", map[string]any{"lease": lease})
	if reply.Error != "" {
		panic(reply.Error)
	}
	if !reply.BuiltIn {
		go upstream()
		return
	}
	context.AfterFunc(ctx, func() { Call("hold", map[string]any{"id": reply.ID, "lease": lease}) })
}

func emulatedVersion() components.MutableEffectiveVersion {
	version := compatibility.DefaultKubeEffectiveVersionForTest()
	version.SetEmulationVersion(feature.DefaultMutableFeatureGate.EmulationVersion())
	return version
}
