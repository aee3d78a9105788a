// Command program runs the tests of the package that INTEGRATION_PACKAGE names. prepare.ts adds the table of tests.
package main

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

func main() {
	go exitWithRunner()
	exitOnEtcd()
	testing.Main(match, tests[os.Getenv("INTEGRATION_PACKAGE")], nil, nil)
}

// match reports each use of an exclusion, since the testing package leaves out such cases silently.
func match(pattern, name string) (bool, error) {
	matches, err := regexp.MatchString(pattern, name)
	if matches && strings.HasPrefix(pattern, "(?P<excluded") {
		fmt.Printf("=== EXCLUDED %s %s\n", pattern, name)
	}
	return matches, err
}

// exitOnEtcd ends a test that connects to etcd, which would otherwise retry until its time is up.
func exitOnEtcd() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	os.Setenv("KUBE_INTEGRATION_ETCD_URL", "http://"+listener.Addr().String())
	go func() {
		listener.Accept()
		fmt.Println("panic: the test uses etcd")
		os.Exit(2)
	}()
}

func exitWithRunner() {
	for runner := os.Getppid(); runner == os.Getppid(); {
		time.Sleep(time.Second)
	}
	os.Exit(2)
}
