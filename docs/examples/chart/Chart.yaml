apiVersion: v2
name: hello
description: Serves one page through an Ingress.
version: 1.0.0
