// Sends a SelfSubjectReview with any bytes as the client's chain, which OpenSSL would refuse to load.
// Reads one JSON call per line, and prints the response, or a 401 status if the server ends the handshake.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

type call struct {
	URL     string
	Chain   [][]byte
	Key     []byte
	Headers map[string]string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func send(c call) (body any, err error) {
	certificate := &tls.Certificate{Certificate: c.Chain, PrivateKey: must(x509.ParsePKCS8PrivateKey(c.Key))}
	config := &tls.Config{
		InsecureSkipVerify:   true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil },
	}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	request := must(http.NewRequest("POST", c.URL, strings.NewReader("{}")))
	request.Header.Set("Content-Type", "application/json")
	for name, value := range c.Headers {
		request.Header.Set(name, value)
	}
	response, err := client.Do(request)
	var failure *net.OpError
	if os.IsTimeout(err) || errors.As(err, &failure) && failure.Op == "dial" {
		return nil, err
	}
	if err != nil {
		return map[string]int{"code": 401}, nil
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&body)
	return body, err
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for input.More() {
		var c call
		must(0, input.Decode(&c))
		must(0, output.Encode(must(send(c))))
	}
}
