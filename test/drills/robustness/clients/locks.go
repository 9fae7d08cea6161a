package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	// busyLock changes hands all the time. Contenders for the other locks wait for a holder.
	busyLock = "busy-lock"

	contenderTTLSeconds = 60
	// Shorter than the 30 s for which a promotion is refused, so the lock depends on forwarded keepalives.
	holderTTLSeconds = 25
)

// lockMonitor checks mutual exclusion in this process's memory, independently of etcd.
type lockMonitor struct {
	history *history
	mu      sync.Mutex
	owners  map[string]string
}

func newLockMonitor(h *history) *lockMonitor {
	return &lockMonitor{history: h, owners: map[string]string{}}
}

func (m *lockMonitor) enter(lock, owner string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if other, isTaken := m.owners[lock]; isTaken {
		m.history.violation("%s acquired %s while %s held it", owner, lock, other)
		return
	}
	m.owners[lock] = owner
}

func (m *lockMonitor) leave(lock, owner string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.owners[lock] == owner {
		delete(m.owners, lock)
	}
}

func (m *lockMonitor) contender(lock string) func(context.Context, string, *clientv3.Client) {
	return func(stop context.Context, name string, client *clientv3.Client) {
		for pause(stop, 100*time.Millisecond) {
			m.history.count(name, m.lockOnce(stop, lock, name, client))
		}
	}
}

// lockOnce uses a new session, and so a new key: the validator assumes that a put with a lease is unique.
func (m *lockMonitor) lockOnce(stop context.Context, lock, name string, client *clientv3.Client) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(contenderTTLSeconds))
	if err != nil {
		return err
	}
	mutex := concurrency.NewMutex(session, prefix+lock)
	if err = mutex.Lock(stop); err == nil {
		m.enter(lock, name)
		// Longer than the pause between rounds, so that another contender is always waiting.
		time.Sleep(500 * time.Millisecond)
		m.leave(lock, name)
		err = mutex.Unlock(context.Background())
	} else if errors.Is(err, concurrency.ErrSessionExpired) {
		m.history.violation("the session of %s expired while it waited", name)
	}
	if err := endSession(session); err != nil {
		m.history.violation("%s could not revoke its lease: %v", name, err)
	}
	return err
}

// endSession retries until the lease is gone, because the model cannot explain a key that expires.
func endSession(session *concurrency.Session) error {
	session.Orphan()
	return retry(func(ctx context.Context) error {
		_, err := session.Client().Revoke(ctx, session.Lease())
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return nil
		}
		return err
	})
}

// holder keeps a lock until it is told to release it.
type holder struct {
	locks   *lockMonitor
	session *concurrency.Session
	lock    string
	key     string
}

func holdLock(h *history, locks *lockMonitor, lock string, endpoints []string) (*holder, error) {
	session, err := holderSession(h, endpoints, clientv3.NoLease)
	if err != nil {
		return nil, err
	}
	mutex := concurrency.NewMutex(session, prefix+lock)
	// The client logs in again for each watch, and does not retry if a member rejects that new token.
	if err := retry(mutex.Lock); err != nil {
		return nil, err
	}
	locks.enter(lock, "the holder")
	return &holder{locks, session, lock, mutex.Key()}, nil
}

func holderSession(h *history, endpoints []string, lease clientv3.LeaseID) (*concurrency.Session, error) {
	client, err := h.connect(appUser, endpoints...)
	if err != nil {
		return nil, err
	}
	return concurrency.NewSession(client, concurrency.WithTTL(holderTTLSeconds), concurrency.WithLease(lease))
}

// move keeps the lease alive at endpoints from now on, and closes the old connection.
func (h *holder) move(endpoints []string) error {
	old := h.session
	session, err := holderSession(h.locks.history, endpoints, old.Lease())
	if err != nil {
		return err
	}
	h.session = session
	old.Orphan()
	return old.Client().Close()
}

// release returns whether the session and the key of the lock had survived until now.
func (h *holder) release() (bool, error) {
	client := h.session.Client()
	defer client.Close()
	read, err := client.Get(context.Background(), h.key)
	if err != nil {
		return false, fmt.Errorf("reading the key of the lock: %w", err)
	}
	wasHeld := len(read.Kvs) == 1 && h.session.Ctx().Err() == nil
	h.locks.leave(h.lock, "the holder")
	return wasHeld, endSession(h.session)
}
