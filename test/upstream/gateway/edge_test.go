package gateway

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"golang.org/x/net/websocket"
	"sigs.k8s.io/gateway-api/conformance/utils/config"
	"sigs.k8s.io/gateway-api/conformance/utils/roundtripper"
)

// edge carries the tests' plain HTTP in TLS to the local server, which has one
// port for all listeners. It verifies the certificate for the Gateway's address.
type edge struct {
	tls      *tls.Config
	timeouts config.TimeoutConfig
}

func (e edge) dial(ctx context.Context, network, address string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{Config: e.tls.Clone()}
	dialer.Config.ServerName = name
	return dialer.DialContext(ctx, network, "127.0.0.1:443")
}

func (e edge) CaptureRoundTrip(request roundtripper.Request) (*roundtripper.CapturedRequest, *roundtripper.CapturedResponse, error) {
	plain := roundtripper.DefaultRoundTripper{TimeoutConfig: e.timeouts, CustomDialContext: e.dial}
	received, response, err := plain.CaptureRoundTrip(request)
	if err != nil {
		return nil, nil, err
	}
	// A redirect keeps the request's scheme, which the test believes to be http.
	if to := response.RedirectRequest; to != nil && to.Scheme == "https" && to.Port == "" {
		to.Scheme = request.URL.Scheme
	}
	return received, response, nil
}

func (e edge) Dial(url, protocol, origin string) (*websocket.Conn, error) {
	handshake, err := websocket.NewConfig(url, origin)
	if err != nil {
		return nil, err
	}
	if protocol != "" {
		handshake.Protocol = []string{protocol}
	}
	deadline := time.Now().Add(e.timeouts.RequestTimeout)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	connection, err := e.dial(ctx, "tcp", handshake.Location.Host)
	if err != nil {
		return nil, err
	}
	// The test has no limit of its own for a reply.
	if err := connection.SetDeadline(deadline); err != nil {
		return nil, err
	}
	return websocket.NewClient(handshake, connection)
}
