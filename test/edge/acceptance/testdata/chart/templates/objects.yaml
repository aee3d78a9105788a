apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-hook
  annotations: { helm.sh/hook: pre-install }
data:
  minor: {{ quote .Capabilities.KubeVersion.Minor }}
---
apiVersion: example.com/v1
kind: Greeting
metadata: { name: demo }
spec:
  text: {{ quote .Values.text }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: demo }
rules: [{ apiGroups: [example.com], resources: [greetings], verbs: [get] }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: demo }
spec:
  selector: { matchLabels: { app: demo } }
  template:
    metadata: { labels: { app: demo } }
    spec:
      containers: [{ name: demo, image: "registry.example/demo:{{ .Values.text }}" }]
{{- if .Values.service }}
---
apiVersion: v1
kind: Service
metadata: { name: demo }
spec:
  selector: { app: demo }
  ports: [{ port: 80 }]
{{- end }}
