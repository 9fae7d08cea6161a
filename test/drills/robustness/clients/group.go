package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// group is a set of clients that use one cluster at a time: a worker and a watcher for each member,
// a compactor, and a contender for each lock.
type group struct {
	name     string
	history  *history
	locks    *lockMonitor
	watchers []*watcher

	clients []*clientv3.Client
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newGroup(name string, h *history, locks *lockMonitor) *group {
	return &group{name: name, history: h, locks: locks, cancel: func() {}}
}

// connect closes the group's connections and continues at endpoints. Watches resume where they were.
func (g *group) connect(endpoints, heldLocks []string) error {
	errs := []error{g.stop()}
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	start := func(role, user string, endpoints []string, run func(context.Context, string, *clientv3.Client)) {
		client, err := g.history.connect(user, endpoints...)
		if err != nil {
			errs = append(errs, fmt.Errorf("connecting %s to %v: %w", role, endpoints, err))
			return
		}
		g.clients = append(g.clients, client)
		g.running.Go(func() { run(ctx, g.name+"/"+role, client) })
	}
	for i, endpoint := range endpoints {
		if i == len(g.watchers) {
			g.watchers = append(g.watchers, newWatcher(g.history, i%2 == 1))
		}
		start(fmt.Sprint("worker", i), appUser, []string{endpoint}, g.history.runWorker)
		start(fmt.Sprint("watcher", i), appUser, []string{endpoint}, g.watchers[i].run)
	}
	start("compactor", rootUser, endpoints, g.history.runCompactor)
	for _, lock := range append([]string{busyLock}, heldLocks...) {
		start(lock, appUser, endpoints, g.locks.contender(lock))
	}
	return errors.Join(errs...)
}

func (g *group) stop() error {
	g.cancel()
	g.running.Wait()
	var errs []error
	for _, client := range g.clients {
		errs = append(errs, client.Close())
	}
	g.clients = nil
	return errors.Join(errs...)
}

// stopGroups ends the load and returns the revision of a last write. It first waits for every watcher
// to pass that revision, because the validators accept a watch that has fallen silent.
func stopGroups(h *history, groups map[string]*group, endpoints []string) (int64, error) {
	client, err := h.connect(appUser, endpoints...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	last, err := client.Put(context.Background(), prefix+"last", h.uniqueValue())
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	var errs []error
	for _, g := range groups {
		for i, w := range g.watchers {
			for w.next.Load() <= last.Header.Revision {
				if !pause(ctx, 50*time.Millisecond) {
					h.violation("%s/watcher%d stalled at revision %d of %d", g.name, i, w.next.Load()-1, last.Header.Revision)
					break
				}
			}
		}
		errs = append(errs, g.stop())
	}
	return last.Header.Revision, errors.Join(errs...)
}
