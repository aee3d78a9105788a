# Lets the GitHub Actions workflows of one organization create clusters and manage their own.
# Replace my-org, then apply with the operator's kubeconfig.
apiVersion: tenancy.gunwale.dev/v1
kind: Cluster
metadata:
  name: system
spec:
  settings:
    authentication:
      jwt:
        - issuer:
            url: https://token.actions.githubusercontent.com
            audiences: [gunwale]
          claimValidationRules:
            - claim: repository_owner
              requiredValue: my-org
          claimMappings:
            # Clusters belong to a user name, so all runs of a repository share theirs.
            username: { claim: repository, prefix: "ci:" }
            uid: { claim: repository_id }
            groups: { claim: repository_owner, prefix: "ci:" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cluster-creator
rules:
  # Any further verb would apply to every cluster, not only the user's own.
  - apiGroups: [tenancy.gunwale.dev]
    resources: [clusters]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ci-cluster-creator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cluster-creator
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: ci:my-org
---
# The quota of each owner, here each repository. Add maxTTL to require an expiry.
apiVersion: tenancy.gunwale.dev/v1
kind: OwnerQuota
metadata:
  name: default
spec:
  clusters: 20
  replicas: 60
  storage: 20Gi
  # Repository 7 may use preview-7-42, but neither staging nor a name of repository 8.
  names: ["*-{uid}-{word}"]
