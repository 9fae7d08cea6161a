package main

import (
	"encoding/json"
	"log"
	"os"
	"sync"
	"time"

	"github.com/zeromicro/go-zero/core/discov"
)

type goZero struct{ Etcd discov.EtcdConf }

func loadGoZero(file string) (z goZero) {
	must(0, json.Unmarshal(must(os.ReadFile(file)), &z))
	must(0, discov.RegisterTLS(z.Etcd.Hosts, z.Etcd.CertFile, z.Etcd.CertKeyFile, z.Etcd.CACertFile, false))
	if z.Etcd.HasAccount() {
		discov.RegisterAccount(z.Etcd.Hosts, z.Etcd.User, z.Etcd.Pass)
	}
	return z
}

// go-zero's TTL is fixed. After the first success, it registers again by itself.
func (z goZero) provide(name string, _ int64) {
	publisher := discov.NewPublisher(z.Etcd.Hosts, z.Etcd.Key, valueOf(name))
	for err := publisher.KeepAlive(); err != nil; err = publisher.KeepAlive() {
		log.Println("could not register:", name, err)
		time.Sleep(time.Second)
	}
}

func (z goZero) consume() {
	subscriber := must(discov.NewSubscriber(z.Etcd.Hosts, z.Etcd.Key))
	var printing sync.Mutex
	update := func() {
		printing.Lock()
		defer printing.Unlock()
		show(subscriber.Values())
	}
	subscriber.AddListener(update)
	update()
}
