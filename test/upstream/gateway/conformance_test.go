// Runs the Gateway API's conformance tests against a local server, with the
// features that the GatewayClass advertises. main.ts starts it.
package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"os"
	"slices"
	"testing"
	"time"

	"sigs.k8s.io/gateway-api/conformance"
	"sigs.k8s.io/gateway-api/conformance/tests"
	"sigs.k8s.io/gateway-api/conformance/utils/config"
	"sigs.k8s.io/gateway-api/conformance/utils/suite"
)

var edgeCA = flag.String("edge-ca", "", "file with the certificate of the server's authority")

// No wait is longer than upstream's, so a pass here is a pass there.
func shorten(timeouts *config.TimeoutConfig) {
	for _, timeout := range []*time.Duration{
		&timeouts.GWCMustBeAccepted,
		&timeouts.GatewayListenersMustHaveConditions,
		&timeouts.GatewayMustHaveAddress,
		&timeouts.GatewayMustHaveCondition,
		&timeouts.GatewayStatusMustHaveListeners,
		&timeouts.HTTPRouteMustHaveCondition,
		&timeouts.HTTPRouteMustNotHaveParents,
		&timeouts.LatestObservedGenerationSet,
		&timeouts.MaxTimeToConsistency,
		&timeouts.RouteMustHaveParents,
	} {
		*timeout = min(*timeout, 20*time.Second)
	}
	timeouts.NamespacesMustBeReady = min(timeouts.NamespacesMustBeReady, time.Minute)
}

// Upstream accepts a feature whose tests all need another one, and a name that it does not know.
func requireTestsFor(t *testing.T, run *suite.ConformanceTestSuite) {
	for feature := range run.SupportedFeatures {
		isTested := slices.ContainsFunc(tests.ConformanceTests, func(test suite.ConformanceTest) bool {
			runs := run.SupportedFeatures.HasAll(test.Features...) && !run.SkipTests.Has(test.ShortName)
			return runs && slices.Contains(test.Features, feature)
		})
		if !isTested {
			t.Errorf("the class advertises %s, but no test of it runs", feature)
		}
	}
}

// Only a core test may be left out: an extended one goes with its feature.
func requireCoreSkips(t *testing.T, run *suite.ConformanceTestSuite) {
	core := suite.GatewayHTTPConformanceProfile.CoreFeatures
	for name := range run.SkipTests {
		isCore := slices.ContainsFunc(tests.ConformanceTests, func(test suite.ConformanceTest) bool {
			return test.ShortName == name && core.HasAll(test.Features...)
		})
		if !isCore {
			t.Errorf("%s is left out, but is not a core test", name)
		}
	}
}

func TestConformance(t *testing.T) {
	authority, err := os.ReadFile(*edgeCA)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		t.Fatalf("%s has no certificate", *edgeCA)
	}
	options := conformance.DefaultOptions(t)
	shorten(&options.TimeoutConfig)
	transport := edge{tls: &tls.Config{RootCAs: roots}, timeouts: options.TimeoutConfig}
	options.RoundTripper, options.WebSocketDialer = transport, transport

	run, err := suite.NewConformanceTestSuite(options)
	if err != nil {
		t.Fatal(err)
	}
	if options.RunTest == "" {
		t.Run("EachFeatureIsTested", func(t *testing.T) { requireTestsFor(t, run) })
		t.Run("OnlyCoreTestsAreLeftOut", func(t *testing.T) { requireCoreSkips(t, run) })
	}
	run.Setup(t, tests.ConformanceTests)
	if err := run.Run(t, tests.ConformanceTests); err != nil {
		t.Fatal(err)
	}
}
