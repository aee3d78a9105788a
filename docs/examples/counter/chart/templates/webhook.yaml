{{- $host := printf "%s.%s.svc" .Release.Name .Release.Namespace }}
{{- $new := genSelfSignedCert $host nil (list $host) 365 }}
{{- /* An upgrade keeps the certificate that the running pod has. */}}
{{- $tls := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default (dict "tls.crt" ($new.Cert | b64enc) "tls.key" ($new.Key | b64enc)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
type: kubernetes.io/tls
data: {{ $tls | toJson }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ .Release.Name }}
webhooks:
  - name: configmaps.counter.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ .Release.Namespace }} }
    matchConditions:
      - { name: by-a-user, expression: "!request.userInfo.username.startsWith('system:')" }
    rules:
      - { apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps] }
    clientConfig:
      service: { namespace: {{ .Release.Namespace }}, name: {{ .Release.Name }} }
      caBundle: {{ index $tls "tls.crt" }}
