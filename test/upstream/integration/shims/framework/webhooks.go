package framework

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	authn "k8s.io/api/authentication/v1"
	authz "k8s.io/api/authorization/v1"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
)

func authenticate(with authenticator.Request, review *authn.TokenReview) {
	request := httptest.NewRequest("GET", "/", nil)
	request.Header.Set("Authorization", "Bearer "+review.Spec.Token)
	response, ok, _ := with.AuthenticateRequest(request)
	if !ok {
		return
	}
	who := response.User
	review.Status.Authenticated = true
	review.Status.User = authn.UserInfo{Username: who.GetName(), UID: who.GetUID(), Groups: who.GetGroups(), Extra: map[string]authn.ExtraValue{}}
	for key, values := range who.GetExtra() {
		review.Status.User.Extra[key] = values
	}
}

func authorize(with authorizer.Authorizer, review *authz.SubjectAccessReview) {
	asked := authorizer.AttributesRecord{User: &user.DefaultInfo{Name: review.Spec.User, UID: review.Spec.UID, Groups: review.Spec.Groups}}
	if r := review.Spec.ResourceAttributes; r != nil {
		asked.ResourceRequest, asked.Verb, asked.Namespace, asked.Name = true, r.Verb, r.Namespace, r.Name
		asked.APIGroup, asked.APIVersion, asked.Resource, asked.Subresource = r.Group, r.Version, r.Resource, r.Subresource
	} else if r := review.Spec.NonResourceAttributes; r != nil {
		asked.Verb, asked.Path = r.Verb, r.Path
	}
	decision, reason, _ := with.Authorize(context.Background(), asked)
	review.Status = authz.SubjectAccessReviewStatus{Allowed: decision == authorizer.DecisionAllow, Denied: decision == authorizer.DecisionDeny, Reason: reason}
}

// webhook serves reviews until the test ends.
func webhook[Review any](t testing.TB, decide func(*Review)) (url string, ca []byte) {
	hook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review Review
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		decide(&review)
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(&review)
	}))
	t.Cleanup(hook.Close)
	return hook.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw})
}

// kubeconfigWebhook serves reviews, and returns the path of the kubeconfig that it writes.
func kubeconfigWebhook[Review any](t testing.TB, path string, decide func(*Review)) string {
	url, ca := webhook(t, decide)
	must(t, os.WriteFile(path+".crt", ca, 0o600))
	must(t, os.WriteFile(path, fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "hook",
  "clusters": [{"name": "hook", "cluster": {"server": %q, "certificate-authority": %q}}], "users": [{"name": "hook", "user": {}}],
  "contexts": [{"name": "hook", "context": {"cluster": "hook", "user": "hook"}}]}`, url, path+".crt"), 0o600))
	return path
}
