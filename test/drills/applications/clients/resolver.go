package main

import (
	"context"
	"log"
	"net/url"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	naming "go.etcd.io/etcd/client/v3/naming/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver"
)

func connect(address, credentials string, options ...grpc.DialOption) *clientv3.Client {
	config := clientv3.Config{
		Endpoints:            []string{address},
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 10 * time.Second,
	}
	config.DialOptions = options
	config.TLS = must(transport.TLSInfo{
		TrustedCAFile: credentials + "/ca.crt",
		CertFile:      credentials + "/client.crt",
		KeyFile:       credentials + "/client.key",
	}.ClientConfig())
	config.Username, config.Password, _ = strings.Cut(string(must(os.ReadFile(credentials+"/login"))), ":")
	return must(clientv3.New(config))
}

type grpcResolver struct{ client *clientv3.Client }

func (r grpcResolver) provide(name string, ttl int64) {
	manager := must(endpoints.NewManager(r.client, service))
	keepRegistered(r.client, name, ttl, func(ctx context.Context, lease clientv3.OpOption) error {
		return manager.AddEndpoint(ctx, service+"/"+name, endpoints.Endpoint{Addr: name}, lease)
	})
}

// announcement puts a provider's key, with this lease.
type announcement func(ctx context.Context, lease clientv3.OpOption) error

func keepRegistered(client *clientv3.Client, name string, ttl int64, announce announcement) {
	for ; ; time.Sleep(time.Second) {
		log.Println("the registration has ended:", name, register(client, ttl, announce))
	}
}

// register returns when the client gives up the lease.
func register(client *clientv3.Client, ttl int64, announce announcement) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	lease, err := client.Grant(ctx, ttl)
	if err != nil {
		return err
	}
	if err := announce(ctx, clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	renewals, err := client.KeepAlive(context.Background(), lease.ID)
	for range renewals {
	}
	return err
}

func (r grpcResolver) consume() {
	target := resolver.Target{URL: url.URL{Scheme: "etcd", Path: "/" + service}}
	must(must(naming.NewBuilder(r.client)).Build(target, balancer{}, resolver.BuildOptions{}))
}

// balancer receives what gRPC's load balancer would.
type balancer struct{ resolver.ClientConn }

func (balancer) UpdateState(state resolver.State) error {
	var values []string
	for _, endpoint := range state.Endpoints {
		values = append(values, valueOf(endpoint.Addresses[0].Addr))
	}
	show(values)
	return nil
}
