package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keyPrefix = prefix + "key/"
	keyCount  = 8
	// workerPause keeps the history small enough to be validated in seconds.
	workerPause = 60 * time.Millisecond
	// keptRevisions is the history that a compaction leaves: enough for a watch to resume after a
	// restart of its member. Some reads go further back.
	keptRevisions = 1000
	// The model has no lease expiry, so the leases of workers outlive the drill.
	workerLeaseSeconds = 7200
)

func randomKey() string {
	return fmt.Sprint(keyPrefix, rand.IntN(keyCount))
}

// uniqueValue lets the validator find out whether a write that timed out took effect.
func (h *history) uniqueValue() string {
	return fmt.Sprint(h.ids.NewRequestID())
}

// runWorker sends random requests until stop is cancelled. A request in flight is not cancelled.
func (h *history) runWorker(stop context.Context, name string, client *clientv3.Client) {
	for pause(stop, workerPause) {
		h.count(name, h.workOnce(context.Background(), client))
	}
}

// workOnce reads a key and then sends a random request. Reading first keeps a worker whose member is
// unavailable from piling up writes with an unknown outcome.
func (h *history) workOnce(ctx context.Context, client *clientv3.Client) error {
	key := randomKey()
	read, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	switch rand.IntN(10) {
	case 0, 1, 2:
		_, err = client.Put(ctx, key, h.uniqueValue())
	case 3:
		_, err = client.Delete(ctx, key)
	case 4, 5:
		var modRevision int64
		if len(read.Kvs) > 0 {
			modRevision = read.Kvs[0].ModRevision
		}
		_, err = client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", modRevision)).
			Then(clientv3.OpPut(key, h.uniqueValue())).
			Else(clientv3.OpGet(key)).
			Commit()
	case 6:
		_, err = client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(rand.Int64N(keyCount)))
	case 7, 8:
		revision := max(1, read.Header.Revision-rand.Int64N(keptRevisions*3/2))
		_, err = client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision))
		if errors.Is(err, rpctypes.ErrCompacted) {
			return nil
		}
	case 9:
		err = h.useLease(ctx, client)
	}
	return err
}

func (h *history) useLease(ctx context.Context, client *clientv3.Client) error {
	lease, err := client.Grant(ctx, workerLeaseSeconds)
	if err != nil {
		return err
	}
	for range 2 {
		if _, err := client.Put(ctx, randomKey(), h.uniqueValue(), clientv3.WithLease(lease.ID)); err != nil {
			return err
		}
	}
	_, err = client.Revoke(ctx, lease.ID)
	return err
}

func (h *history) runCompactor(stop context.Context, name string, client *clientv3.Client) {
	for pause(stop, 2*time.Second) {
		read, err := client.Get(context.Background(), randomKey())
		if err == nil {
			_, err = client.Compact(context.Background(), max(read.Header.Revision/2, read.Header.Revision-keptRevisions))
		}
		h.count(name, err)
	}
}
