// The clients of the gateway drill. They print one observation per line, which observations.ts describes.
//
//	clients run CONFIG_JSON
//	clients capture
package main

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

const (
	writeInterval  = 500 * time.Millisecond
	requestTimeout = 2 * time.Second
)

type config struct {
	// Prefix is unique to this process, so that its keys and requests are too.
	Prefix        string
	Endpoints     []string
	Identity      *identity
	JSONEndpoints []string
	JSONIdentity  *identity
	JSONLogin     login
	APIServer     string
	APIIdentity   *identity
}

type identity struct{ CA, Cert, Key string }

func (id *identity) tlsConfig() *tls.Config {
	if id == nil {
		return nil
	}
	// Every server certificate has this name, whichever proxy leads to the server.
	return must(transport.TLSInfo{TrustedCAFile: id.CA, CertFile: id.Cert, KeyFile: id.Key, ServerName: "localhost"}.ClientConfig())
}

type observation struct {
	AtMs    int64  `json:"atMs"`
	Type    string `json:"type"`
	Kind    string `json:"kind,omitempty"`
	Client  string `json:"client,omitempty"`
	Request string `json:"request,omitempty"`
}

func main() {
	if os.Args[1] == "capture" {
		capture()
	}
	var c config
	check(json.Unmarshal([]byte(os.Args[2]), &c))
	var starts sync.WaitGroup
	for _, start := range []func(config){startGoClients, startJSONClients, startKubernetesClients} {
		starts.Go(func() { start(c) })
	}
	starts.Wait()
	observation{}.report("ready")
	select {}
}

func (o observation) report(what string) { o.reportAt(time.Now(), what) }

func (o observation) reportAt(at time.Time, what string) {
	o.AtMs, o.Type = at.UnixMilli(), what
	fmt.Printf("%s\n", must(json.Marshal(o)))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
