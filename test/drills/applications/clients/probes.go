package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// The shortest gap in a registration is go-zero's, which lasts a second.
const pollInterval = 400 * time.Millisecond

// observe shows the providers that one member stores. It polls, because an open watch would
// change what etcd-syncer does.
func observe(address, credentials string) {
	client := connect(address, credentials, grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: pollInterval, Multiplier: 1, MaxDelay: pollInterval},
		MinConnectTimeout: 5 * time.Second,
	}))
	var shown []string
	for range time.Tick(pollInterval) {
		response, err := client.Txn(context.Background()).Then(list(service+"/"), list(dubboProviders)).Commit()
		if err != nil {
			log.Println(err)
			continue
		}
		var values []string
		for _, kv := range response.Responses[0].GetResponseRange().Kvs {
			values = append(values, string(kv.Value))
		}
		for _, kv := range response.Responses[1].GetResponseRange().Kvs {
			values = append(values, dubboValueOf(kv.Key))
		}
		if !slices.Equal(values, shown) {
			show(values)
		}
		shown = values
	}
}

func list(prefix string) clientv3.Op {
	return clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithSerializable())
}

// age puts the cluster's revision and raft index well ahead of a new standby's.
func age(client *clientv3.Client) {
	var writers sync.WaitGroup
	for range 100 {
		writers.Go(func() {
			for range 40 {
				must(client.Put(context.Background(), "age", ""))
			}
		})
	}
	writers.Wait()
}

func lookup(server, name string) {
	dial := func(_ context.Context, network, _ string) (net.Conn, error) { return net.Dial(network, server) }
	resolver := net.Resolver{PreferGo: true, Dial: dial}
	fmt.Print(must(resolver.LookupIP(context.Background(), "ip4", name))[0])
}
