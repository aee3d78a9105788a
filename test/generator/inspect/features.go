package main

import (
	"slices"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
)

type gate struct {
	Stage    string                `json:"stage"`
	Default  bool                  `json:"default"`
	Locked   bool                  `json:"locked,omitempty"`
	Requires []featuregate.Feature `json:"requires,omitempty"`
}

// featureGates returns the gates that kube-apiserver accepts. Linking its packages has registered them.
func featureGates() map[featuregate.Feature]gate {
	registry := utilfeature.DefaultMutableFeatureGate
	dependencies := registry.Dependencies()
	gates := map[featuregate.Feature]gate{}
	for name, spec := range registry.GetAll() {
		if name == "AllAlpha" || name == "AllBeta" || spec.PreRelease == featuregate.PreAlpha {
			continue
		}
		stage := string(spec.PreRelease)
		if spec.PreRelease == featuregate.GA {
			stage = "GA"
		}
		gates[name] = gate{stage, spec.Default, spec.LockToDefault, slices.Sorted(slices.Values(dependencies[name]))}
	}
	return gates
}
