package main

import (
	"context"
	"fmt"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	members        = 3
	lockTTLSeconds = 10
)

// startGoClients starts one client with its watch at each member, so that a fault of any member hits one.
func startGoClients(c config) {
	isTaken := map[uint64]bool{}
	for attempt := 0; len(isTaken) < members; attempt++ {
		client := must(clientv3.New(clientv3.Config{
			Endpoints:            c.Endpoints,
			TLS:                  c.Identity.tlsConfig(),
			DialKeepAliveTime:    10 * time.Second,
			DialKeepAliveTimeout: 10 * time.Second,
			Logger:               zap.NewNop(),
		}))
		key := fmt.Sprintf("%s/go/%d", c.Prefix, attempt)
		// A client with several endpoints uses them in turn, once it has connected to them.
		for range 1 + attempt%members {
			if _, err := client.Get(context.Background(), key); err != nil {
				log.Println(key, err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		watch := client.Watch(context.Background(), key, clientv3.WithCreatedNotify())
		created := <-watch
		if !created.Created || isTaken[created.Header.MemberId] {
			client.Close()
			continue
		}
		isTaken[created.Header.MemberId] = true
		self := observation{Kind: "go", Client: key}
		go keepWriting(client, key, self)
		go keepLock(client, key+"-lock", self)
		go func() {
			for response := range watch {
				check(response.Err())
				self.report("event")
			}
		}()
	}
}

func keepWriting(client *clientv3.Client, key string, self observation) {
	for range time.Tick(writeInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		if _, err := client.Put(ctx, key, ""); err != nil {
			log.Println(key, err)
		} else {
			self.report("write")
		}
		cancel()
	}
}

func keepLock(client *clientv3.Client, key string, self observation) {
	for ; ; time.Sleep(writeInterval) {
		if err := holdLock(client, key); err != nil {
			log.Println(key, err)
		} else {
			self.report("lock lost")
		}
	}
}

// holdLock returns nil when the lease of a lock that it held has ended.
func holdLock(client *clientv3.Client, key string) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(lockTTLSeconds))
	if err != nil {
		return err
	}
	defer session.Orphan()
	if err := concurrency.NewMutex(session, key).Lock(context.Background()); err != nil {
		return err
	}
	<-session.Done()
	return nil
}
