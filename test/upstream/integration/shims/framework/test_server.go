// These files join the copy of test/integration/framework, where this one replaces upstream's.
package framework

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	authn "k8s.io/api/authentication/v1"
	authz "k8s.io/api/authorization/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/server"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/controlplane"
	"k8s.io/kubernetes/pkg/serviceaccount"

	"suites/shims/remote"
)

type TestServerSetup struct {
	ModifyServerRunOptions func(*options.ServerRunOptions)
	ModifyServerConfig     func(*controlplane.Config)
	DisableInvariantChecks bool
}

type TearDownFunc func()

// abstain marks an authenticator or authorizer that the test has left alone.
type abstain struct{ authorizer.AuthorizerFunc }

var untouched = &abstain{func(context.Context, authorizer.Attributes) (authorizer.Decision, string, error) {
	return authorizer.DecisionNoOpinion, "", nil
}}

func (*abstain) AuthenticateRequest(*http.Request) (*authenticator.Response, bool, error) {
	return nil, false, nil
}

var wantsRBAC *controlplane.Config

// ServerRBAC replaces an RBAC authorizer that a test builds on etcd, so that the server's own is judged.
func ServerRBAC(_ testing.TB, config *controlplane.Config) (authorizer.Authorizer, func()) {
	wantsRBAC = config
	return untouched, func() {}
}

// StartTestServer turns changed options into flags, and a test's authenticator and authorizer into webhooks.
func StartTestServer(_ context.Context, t testing.TB, setup TestServerSetup) (kubernetes.Interface, *rest.Config, TearDownFunc) {
	const issuer = "https://foo.bar.example.com"
	dir := remote.Call("folder", nil).Dir
	opts, flags := remote.Options()
	initial := map[string]string{}
	flags.VisitAll(func(flag *pflag.Flag) { initial[flag.Name] = flag.Value.String() })
	bodyLimit := opts.GenericServerRunOptions.MaxRequestBodyBytes
	must(t, flags.Parse([]string{
		"--cert-dir=" + dir, "--client-ca-file=" + dir + "/client-ca.crt", "--requestheader-client-ca-file=" + dir + "/proxy-ca.crt",
		"--requestheader-allowed-names=kube-aggregator", "--service-account-issuer=" + issuer, "--api-audiences=" + issuer,
		"--service-account-signing-key-file=" + dir + "/sa.key", "--service-account-key-file=" + dir + "/sa.key",
		"--service-cluster-ip-range=10.0.0.0/24", "--authorization-mode=Node,RBAC", "--etcd-prefix=" + dir, "--etcd-servers=" + GetEtcdURL(),
	}))
	if setup.ModifyServerRunOptions != nil {
		setup.ModifyServerRunOptions(opts)
	}
	if opts.GenericServerRunOptions.MaxRequestBodyBytes != bodyLimit {
		t.Log("The body limit has no flag, and stays at its default.")
	}
	loopback := &rest.Config{BearerToken: "set"}
	generic := &server.Config{LoopbackClientConfig: loopback}
	var args []string
	if setup.ModifyServerConfig != nil {
		args = applyConfig(t, dir, opts, generic, setup.ModifyServerConfig)
	}
	var validator admission.ValidationInterface
	if generic.AdmissionControl != nil {
		opts.Admission.GenericAdmission.EnablePlugins, opts.Admission.GenericAdmission.DisablePlugins = nil, nil
		opts.Admission.PluginNames, validator = pluginsOf(t, generic.AdmissionControl)
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Value.String() == initial[flag.Name] {
			return
		}
		values := []string{strings.Trim(flag.Value.String(), "[]")}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			args = append(args, "--"+flag.Name+"="+value)
		}
	})
	config, stop, err := remote.Start(t, dir, opts.Etcd.StorageConfig.Prefix, args)
	must(t, err)
	config.CAData, config.CAFile = nil, dir+"/apiserver.crt"
	if validator != nil {
		validatePods(t, kubernetes.NewForConfigOrDie(config), validator)
	}
	if loopback.BearerToken == "" {
		config.BearerToken = "for-the-webhook"
	}
	return kubernetes.NewForConfigOrDie(config), config, stop
}

// applyConfig lets the test edit an empty configuration, and expresses the edits as options and flags.
func applyConfig(t testing.TB, dir string, opts *options.ServerRunOptions, generic *server.Config, modify func(*controlplane.Config)) (args []string) {
	config := &controlplane.Config{}
	generic.Authentication.Authenticator, generic.Authorization.Authorizer = untouched, untouched
	config.ControlPlane.Generic = generic
	key, err := keyutil.PrivateKeyFromFile(dir + "/sa.key")
	must(t, err)
	config.ControlPlane.ServiceAccountIssuer, err = serviceaccount.JWTTokenGenerator(opts.Authentication.ServiceAccounts.Issuers[0], key)
	must(t, err)
	modify(config)

	if generic.AuditBackend != nil || generic.OpenAPIConfig != nil {
		t.Skip("the test puts audit or OpenAPI code into the server")
	}
	if limit := config.ControlPlane.ServiceAccountMaxExpiration; limit != 0 {
		opts.Authentication.ServiceAccounts.MaxExpiration = limit
	}
	if kind := config.Extra.EndpointReconcilerType; kind != "" {
		opts.EndpointReconcilerType = string(kind)
	}
	if config.ControlPlane.APIResourceConfigSource != nil {
		args = append(args, "--runtime-config=api/all=true")
	}
	if own := generic.Authentication.Authenticator; own != authenticator.Request(untouched) {
		args = append(args, "--authentication-token-webhook-version=v1", "--authentication-token-webhook-cache-ttl=0s",
			"--authentication-token-webhook-config-file="+kubeconfigWebhook(t, dir+"/authn", func(review *authn.TokenReview) { authenticate(own, review) }))
	}
	if wantsRBAC == config {
		opts.Authorization.Modes = []string{"RBAC"}
	} else if own := generic.Authorization.Authorizer; own != authorizer.Authorizer(untouched) {
		opts.Authorization.Modes = slices.Insert(opts.Authorization.Modes, 0, "Webhook")
		args = append(args, "--authorization-webhook-version=v1", "--authorization-webhook-cache-authorized-ttl=1ms", "--authorization-webhook-cache-unauthorized-ttl=1ms",
			"--authorization-webhook-config-file="+kubeconfigWebhook(t, dir+"/authz", func(review *authz.SubjectAccessReview) { authorize(own, review) }))
	}
	return args
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
