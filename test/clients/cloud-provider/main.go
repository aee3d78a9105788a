// A cloud-controller-manager whose cloud is imaginary: every node is an instance, and every load balancer has one address.
package main

import (
	"context"
	"os"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	"k8s.io/cloud-provider/options"
	"k8s.io/component-base/cli"
	"k8s.io/component-base/cli/flag"
	"k8s.io/klog/v2"
)

type cloud struct{}

func (cloud) Initialize(cloudprovider.ControllerClientBuilder, <-chan struct{}) {}

func (c cloud) LoadBalancer() (cloudprovider.LoadBalancer, bool) { return c, true }
func (c cloud) InstancesV2() (cloudprovider.InstancesV2, bool)   { return c, true }
func (cloud) Instances() (cloudprovider.Instances, bool)         { return nil, false }
func (cloud) Zones() (cloudprovider.Zones, bool)                 { return nil, false }
func (cloud) Clusters() (cloudprovider.Clusters, bool)           { return nil, false }
func (cloud) Routes() (cloudprovider.Routes, bool)               { return nil, false }
func (cloud) ProviderName() string                               { return "test" }
func (cloud) HasClusterID() bool                                 { return true }

func (cloud) InstanceExists(context.Context, *v1.Node) (bool, error)   { return true, nil }
func (cloud) InstanceShutdown(context.Context, *v1.Node) (bool, error) { return false, nil }

func (cloud) InstanceMetadata(_ context.Context, node *v1.Node) (*cloudprovider.InstanceMetadata, error) {
	return &cloudprovider.InstanceMetadata{
		ProviderID:    "test://" + node.Name,
		InstanceType:  "small",
		Region:        "north",
		Zone:          "north-1",
		NodeAddresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "192.0.2.20"}},
	}, nil
}

func (cloud) GetLoadBalancerName(_ context.Context, _ string, service *v1.Service) string {
	return service.Name
}

func (cloud) GetLoadBalancer(_ context.Context, _ string, service *v1.Service) (*v1.LoadBalancerStatus, bool, error) {
	return &service.Status.LoadBalancer, len(service.Status.LoadBalancer.Ingress) > 0, nil
}

func (cloud) EnsureLoadBalancer(context.Context, string, *v1.Service, []*v1.Node) (*v1.LoadBalancerStatus, error) {
	return &v1.LoadBalancerStatus{Ingress: []v1.LoadBalancerIngress{{IP: "192.0.2.80"}}}, nil
}

func (cloud) UpdateLoadBalancer(context.Context, string, *v1.Service, []*v1.Node) error { return nil }
func (cloud) EnsureLoadBalancerDeleted(context.Context, string, *v1.Service) error      { return nil }

func main() {
	settings, err := options.NewCloudControllerManagerOptions()
	if err != nil {
		klog.Fatal(err)
	}
	provide := func(*config.CompletedConfig) cloudprovider.Interface { return cloud{} }
	os.Exit(cli.Run(app.NewCloudControllerManagerCommand(
		settings, provide, app.DefaultInitFuncConstructors, names.CCMControllerAliases(), flag.NamedFlagSets{}, wait.NeverStop,
	)))
}
