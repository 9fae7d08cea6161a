package main

import (
	"context"
	"log"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	dubboService   = "com.example.Shop"
	dubboProviders = "/dubbo/" + dubboService + "/providers/"
)

// dubbo shares a registry with Java's Dubbo. It uses etcd's own client, because dubbo-go's registry
// ignores deletes. A provider's name is the host in its URL.
type dubbo struct{ client *clientv3.Client }

func (d dubbo) provide(name string, ttl int64) {
	key := dubboProviders + url.QueryEscape("dubbo://"+name+":20880/"+dubboService+"?interface="+dubboService)
	keepRegistered(d.client, name, ttl, func(ctx context.Context, lease clientv3.OpOption) error {
		_, err := d.client.Put(ctx, key, "", lease)
		return err
	})
}

func (d dubbo) consume() {
	for ; ; time.Sleep(time.Second) {
		log.Println("the watch has ended:", d.listAndWatch())
	}
}

func (d dubbo) listAndWatch() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	listed, err := d.client.Get(ctx, dubboProviders, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	values := map[string]bool{}
	for _, kv := range listed.Kvs {
		values[dubboValueOf(kv.Key)] = true
	}
	show(slices.Collect(maps.Keys(values)))
	next := clientv3.WithRev(listed.Header.Revision + 1)
	for response := range d.client.Watch(ctx, dubboProviders, clientv3.WithPrefix(), next) {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			if value := dubboValueOf(event.Kv.Key); event.Type == clientv3.EventTypePut {
				values[value] = true
			} else {
				delete(values, value)
			}
		}
		show(slices.Collect(maps.Keys(values)))
	}
	return nil
}

func dubboValueOf(key []byte) string {
	address := must(url.QueryUnescape(strings.TrimPrefix(string(key), dubboProviders)))
	return valueOf(must(url.Parse(address)).Hostname())
}
