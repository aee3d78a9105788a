package framework

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	registration "k8s.io/api/admissionregistration/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"
)

// pluginsOf expresses a test's admission chain as the names of the server's plugins. A validator of the test's own
// is returned, to be called through a webhook.
func pluginsOf(t testing.TB, chain admission.Interface) (names []string, validator admission.ValidationInterface) {
	plugins := []any{chain}
	if list := reflect.ValueOf(chain); list.Kind() == reflect.Slice {
		plugins = nil
		for i := range list.Len() {
			plugins = append(plugins, list.Index(i).Interface())
		}
	}
	for _, plugin := range plugins {
		switch kind := fmt.Sprintf("%T", plugin); kind {
		case "*defaulttolerationseconds.Plugin":
			names = append(names, "DefaultTolerationSeconds")
		case "*podtolerationrestriction.Plugin":
			names = append(names, "PodTolerationRestriction")
		case "*priority.Plugin":
			names = append(names, "Priority")
		case "*daemonset.fakePodFailAdmission", "*statefulset.fakePodFailAdmission":
			names, validator = append(names, "ValidatingAdmissionWebhook"), plugin.(admission.ValidationInterface)
		default:
			t.Skip("the test puts the admission plugin " + kind + " into the server")
		}
	}
	return names, validator
}

// validatePods asks a validator about each new pod. It gets the attributes without the object.
func validatePods(t testing.TB, client kubernetes.Interface, validator admission.ValidationInterface) {
	url, ca := webhook(t, func(review *admissionv1.AdmissionReview) {
		asked := review.Request
		err := validator.Validate(context.Background(), admission.NewAttributesRecord(nil, nil, schema.GroupVersionKind(asked.Kind),
			asked.Namespace, asked.Name, schema.GroupVersionResource(asked.Resource), "", admission.Create, nil, false, nil), nil)
		review.Request, review.Response = nil, &admissionv1.AdmissionResponse{UID: asked.UID, Allowed: err == nil}
		if err != nil {
			review.Response.Result = &meta.Status{Message: err.Error()}
		}
	})
	_, err := client.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(context.Background(), &registration.ValidatingWebhookConfiguration{
		ObjectMeta: meta.ObjectMeta{Name: "integration"},
		Webhooks: []registration.ValidatingWebhook{{
			Name:                    "pods.integration.test",
			ClientConfig:            registration.WebhookClientConfig{URL: &url, CABundle: ca},
			SideEffects:             ptr.To(registration.SideEffectClassNone),
			AdmissionReviewVersions: []string{"v1"},
			Rules: []registration.RuleWithOperations{{
				Operations: []registration.OperationType{registration.Create},
				Rule:       registration.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}},
			}},
		}},
	}, meta.CreateOptions{})
	must(t, err)
	// kube-apiserver learns of the configuration through a watch.
	time.Sleep(time.Second)
}
