name: Gunwale
description: Gives a job a Kubernetes cluster, on the runner or as a hosted preview, and cleans up afterwards.
inputs:
  server:
    description: The address of a deployment, as https://HOST, or "local" for a cluster on the runner.
    default: local
  flags:
    description: Flags of "gunwale run" (local) or "gunwale cluster create" (hosted), separated by white space.
  from:
    description: Hosted only. The cluster to clone.
  name:
    description: Hosted only. The start of the preview's name. Each preview of a pull request needs its own.
    default: preview
  ttl:
    description: Hosted only. The deployment deletes the preview this long after its creation.
    default: 24h
  keep:
    description: Hosted only. Whether the preview outlives the job. By default, true in a pull request and false elsewhere.
outputs:
  kubeconfig:
    description: The path of the cluster's kubeconfig.
  name:
    description: The cluster's name.
  url:
    description: The address of the cluster's API server.
  ingress-url:
    description: The URL of the first Ingress, or else HTTPRoute or Gateway, that the cluster serves when this step ends, as a clone may. Else empty.
  ingress-urls:
    description: All of them, as a JSON array of objects with kind, namespace, name, host and url.
runs:
  using: node24
  main: src/action/main.ts
  post: src/action/post.ts
