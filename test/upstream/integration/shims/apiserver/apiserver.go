// Package testing stands in for k8s.io/kubernetes/cmd/kube-apiserver/app/testing.
package testing

import (
	"net/url"
	"strconv"
	"testing"

	"k8s.io/apiserver/pkg/storage/storagebackend"
	original "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"

	"suites/shims/remote"
)

type (
	TestServer                = original.TestServer
	TestServerInstanceOptions = original.TestServerInstanceOptions
	TearDownFunc              = original.TearDownFunc
	ProxyCA                   = original.ProxyCA
	Logger                    = original.Logger
)

var (
	NewDefaultTestServerOptions = original.NewDefaultTestServerOptions
	GetEtcdClients              = original.GetEtcdClients
)

func StartTestServer(t interface{ Skip(...any) }, instance *TestServerInstanceOptions, args []string, storage *storagebackend.Config) (server TestServer, err error) {
	options, flags := remote.Options()
	if args, err = remote.Parse(flags, args); err != nil {
		return server, err
	}
	if instance != nil {
		if instance.StorageVersionWrapFunc != nil || instance.ProxyCA != nil {
			t.Skip("the test sets options that have no flag")
		}
		if instance.BinaryVersion != "" && !flags.Changed("emulated-version") {
			args = append(args, "--emulated-version="+instance.BinaryVersion)
		}
		if instance.RequestTimeout > 0 {
			args = append(args, "--request-timeout="+instance.RequestTimeout.String())
		}
	}
	dir := remote.Call("folder", nil).Dir
	config, stop, err := remote.Start(t, dir, storage.Prefix, args)
	if err != nil {
		return server, err
	}
	address, _ := url.Parse(config.Host)
	options.SecureServing.BindPort, _ = strconv.Atoi(address.Port())
	options.SecureServing.ServerCert.CertKey.CertFile = dir + "/apiserver.crt"
	options.Etcd.StorageConfig = *storage
	return TestServer{ClientConfig: config, ServerOpts: options, TearDownFn: stop, TmpDir: dir, EtcdStoragePrefix: storage.Prefix}, nil
}

func StartTestServerOrDie(t testing.TB, instance *TestServerInstanceOptions, args []string, storage *storagebackend.Config) *TestServer {
	server, err := StartTestServer(t, instance, args, storage)
	if err != nil {
		t.Fatal(err)
	}
	return &server
}
