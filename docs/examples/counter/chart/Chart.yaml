apiVersion: v2
name: counter
description: An application with an image of its own, a volume, a webhook and an Ingress.
version: 1.0.0
