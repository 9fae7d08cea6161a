package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	robustness "go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// watcher follows all keys, and resumes after the last event when its watch ends.
type watcher struct {
	history        *history
	requiresLeader bool
	// next is the first revision that has not been delivered.
	next atomic.Int64
}

func newWatcher(h *history, requiresLeader bool) *watcher {
	w := &watcher{history: h, requiresLeader: requiresLeader}
	w.next.Store(1)
	return w
}

func (w *watcher) run(stop context.Context, name string, client *clientv3.Client) {
	for pause(stop, 200*time.Millisecond) {
		w.watchOnce(stop, name, client)
	}
}

func (w *watcher) watchOnce(stop context.Context, name string, client *clientv3.Client) {
	var requester sync.WaitGroup
	defer requester.Wait()
	ctx, cancel := context.WithCancel(stop)
	defer cancel()
	if w.requiresLeader {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	request := model.WatchRequest{Key: prefix, Revision: w.next.Load(), WithPrefix: true, WithPrevKV: true}
	responses := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(request.Revision), clientv3.WithPrevKV())
	requester.Go(func() {
		for pause(ctx, time.Second) {
			if err := client.RequestProgress(ctx); err != nil {
				w.history.count(name, err)
			}
		}
	})
	watch := model.WatchOperation{Request: request}
	for response := range responses {
		watch.Responses = append(watch.Responses, robustness.ToWatchResponse(response, w.history.start))
		if err := response.Err(); err != nil {
			w.history.count(name, err)
			w.next.Store(max(w.next.Load(), response.CompactRevision))
		} else if n := len(response.Events); n > 0 {
			w.history.count(name, nil)
			w.next.Store(response.Events[n-1].Kv.ModRevision + 1)
		}
	}
	w.history.recordWatch(watch)
}
