package main

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// probeInterval is included in every measured pause.
const probeInterval = 50 * time.Millisecond

// pauseMeter writes at each member, and measures the time between two acknowledgements there. The
// writes are unrecorded deletes of a missing key, which are committed but create no revision.
type pauseMeter struct {
	clients []*clientv3.Client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex
	acknowledged []time.Time
	longest      time.Duration
}

func newPauseMeter(h *history, endpoints []string) (*pauseMeter, error) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &pauseMeter{cancel: cancel, acknowledged: make([]time.Time, len(endpoints))}
	for i, endpoint := range endpoints {
		config := clientConfig([]string{endpoint})
		config.Username, config.Password = appUser, password
		client, err := clientv3.New(config)
		if err != nil {
			return nil, errors.Join(err, m.stop())
		}
		m.clients = append(m.clients, client)
		m.acknowledged[i] = time.Now()
		m.running.Go(func() {
			for pause(ctx, probeInterval) {
				_, err := client.Delete(ctx, prefix+"missing")
				h.count("probe", err)
				if err == nil {
					m.acknowledge(i)
				}
			}
		})
	}
	return m, nil
}

func (m *pauseMeter) acknowledge(member int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.longest = max(m.longest, time.Since(m.acknowledged[member]))
	m.acknowledged[member] = time.Now()
}

// takeLongest returns the longest pause since its last call in milliseconds. It first waits for an
// acknowledgement at every member, so that a pause in progress is included.
func (m *pauseMeter) takeLongest() (longest int64, err error) {
	start := time.Now()
	err = retry(func(context.Context) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, last := range m.acknowledged {
			if last.Before(start) {
				return errors.New("a member acknowledges no writes")
			}
		}
		longest, m.longest = m.longest.Milliseconds(), 0
		return nil
	})
	return longest, err
}

func (m *pauseMeter) stop() error {
	m.cancel()
	m.running.Wait()
	var errs []error
	for _, client := range m.clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}
