apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: 2
  selector:
    matchLabels: { app: {{ .Release.Name }} }
  template:
    metadata:
      labels: { app: {{ .Release.Name }} }
    spec:
      containers:
        - name: web
          image: busybox:1.37
          env:
            - name: MESSAGE
              value: {{ .Values.message | quote }}
          command:
            - sh
            - -c
            # On SIGTERM it stops listening, and gives open requests a second.
            - |
              echo "<h1>$MESSAGE</h1>" >/tmp/index.html
              httpd -f -p 8080 -h /tmp &
              trap 'kill $!; sleep 1; exit' TERM
              wait
          ports:
            - { name: http, containerPort: 8080 }
          readinessProbe: { httpGet: { port: http }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: { app: {{ .Release.Name }} }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .Release.Name }}
spec:
  ingressClassName: {{ .Values.ingress.className }}
  rules:
    - host: {{ .Values.ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ .Release.Name }}, port: { name: http } }
