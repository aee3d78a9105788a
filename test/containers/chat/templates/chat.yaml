apiVersion: v1
kind: ConfigMap
metadata: {name: chat}
data:
  server.mjs: {{ .Files.Get "server.mjs" | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: chat}
spec:
  replicas: 2
  selector: {matchLabels: {app: chat}}
  template:
    metadata: {labels: {app: chat}}
    spec:
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: chat}}}
      containers:
        - name: main
          image: counter:dev
          command: [node, /chat/server.mjs]
          env: [{name: API_URL, value: {{ .Values.apiUrl | quote }}}]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
          volumeMounts: [{name: code, mountPath: /chat}]
      volumes: [{name: code, configMap: {name: chat}}]
---
apiVersion: v1
kind: Service
metadata: {name: chat}
spec:
  selector: {app: chat}
  ports: [{port: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: chat
  annotations:
    nginx.ingress.kubernetes.io/affinity: cookie
    nginx.ingress.kubernetes.io/rewrite-target: /$2
spec:
  ingressClassName: gunwale
  rules:
    - host: chat.example.com
      http:
        paths:
          - {path: "/chat(/|$)(.*)", pathType: ImplementationSpecific, backend: {service: {name: chat, port: {number: 8080}}}}
    - host: {{ .Values.apiHost | quote }}
      http:
        paths:
          - {path: "/api(/|$)(.*)", pathType: ImplementationSpecific, backend: {service: {name: chat, port: {number: 8080}}}}
