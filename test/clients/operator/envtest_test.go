package main

import (
	"context"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/webhook"

	"gunwale.test/operator/api"
)

// startEnvtest starts the binaries in KUBEBUILDER_ASSETS. The caller stops them.
func startEnvtest(t *testing.T, env *envtest.Environment) *rig {
	ctrl.SetLogger(zap.New())
	config, err := env.Start()
	must(t, err)
	c, err := client.New(config, client.Options{Scheme: newScheme(t)})
	must(t, err)
	return &rig{T: t, Client: c, namespace: "default"}
}

// envtest rewrites the Service reference to a URL with a double slash, and trusts the leaf certificate.
func TestEnvtestWebhook(t *testing.T) {
	env := &envtest.Environment{}
	options := &env.WebhookInstallOptions
	options.MutatingWebhooks = []*admissionv1.MutatingWebhookConfiguration{{
		ObjectMeta: metav1.ObjectMeta{Name: "websites"},
		Webhooks: []admissionv1.MutatingWebhook{{
			Name: "default.websites.gunwale.test", SideEffects: new(admissionv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
			ClientConfig: admissionv1.WebhookClientConfig{Service: &admissionv1.ServiceReference{
				Namespace: "system", Name: "webhook", Path: new("/mutate-operator-gunwale-test-v1-website"),
			}},
			Rules: []admissionv1.RuleWithOperations{{
				Operations: []admissionv1.OperationType{admissionv1.Create},
				Rule:       admissionv1.Rule{APIGroups: []string{api.GroupVersion.Group}, APIVersions: []string{"v1"}, Resources: []string{"websites"}},
			}},
		}},
	}}
	r := startEnvtest(t, env)
	defer func() { must(t, env.Stop()) }()
	r.define()
	server := webhook.NewServer(webhook.Options{Host: options.LocalServingHost, Port: options.LocalServingPort, CertDir: options.LocalServingCertDir})
	manager, err := ctrl.NewManager(env.Config, ctrl.Options{Scheme: r.Scheme(), WebhookServer: server, Metrics: metricsserver.Options{BindAddress: "0"}})
	must(t, err)
	must(t, serveHooks(manager))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go manager.Start(ctx)
	r.eventually("the webhook listens", func() bool { return server.StartedChecker()(nil) == nil })

	site := &api.Website{ObjectMeta: metav1.ObjectMeta{Name: "plain", Namespace: r.namespace}, Spec: api.WebsiteSpec{Image: "nginx"}}
	must(t, r.Create(ctx, site))
	if site.Spec.Image != "nginx:latest" {
		t.Fatalf("the image is %s", site.Spec.Image)
	}
}

// Data outlives a restart on the same etcd folder, although all certificates change.
func TestEnvtestRestart(t *testing.T) {
	env := &envtest.Environment{}
	env.ControlPlane.Etcd = &envtest.Etcd{DataDir: t.TempDir()}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "kept", Namespace: "default"}}
	key := client.ObjectKeyFromObject(secret)
	r := startEnvtest(t, env)
	defer func() { must(t, env.Stop()) }()
	must(t, r.Create(t.Context(), secret))
	must(t, env.Stop())

	r = startEnvtest(t, env)
	must(t, r.Get(t.Context(), key, secret))
	user, err := env.AddUser(envtest.User{Name: "guest"}, nil)
	must(t, err)
	guest, err := client.New(user.Config(), client.Options{})
	must(t, err)
	if err := guest.Get(t.Context(), key, secret); !apierrors.IsForbidden(err) {
		t.Fatalf("a user without a role got %v", err)
	}
}
