package main

import (
	"math"
	"strings"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

const primaryRecordPrefix = "__etcd_syncer__/primary/"

// primaryRecordWrites returns etcd-syncer's own writes of the primary record. No client sends them,
// but each takes a revision, which the model has to predict. Each is pinned to its revision in the
// WAL, so that it cannot explain any other gap.
func primaryRecordWrites(h *history, persisted []model.EtcdRequest) (writes []porcupine.Operation) {
	for _, event := range model.NewReplay(persisted).Events {
		if event.Type != model.PutOperation || !strings.HasPrefix(event.Key, primaryRecordPrefix) {
			continue
		}
		put := model.EtcdOperation{Type: model.PutOperation, Put: model.PutOptions{Key: event.Key, Value: event.Value}}
		writes = append(writes, porcupine.Operation{
			ClientId: h.ids.NewStreamID(),
			Input:    model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{OperationsOnSuccess: []model.EtcdOperation{put}}},
			Output:   model.MaybeEtcdResponse{Persisted: true, PersistedRevision: event.Revision},
			Call:     lastCallBelow(event.Revision, h.operations),
			Return:   math.MaxInt64,
		})
	}
	return writes
}

// lastCallBelow returns a time before which the revision cannot have been written. Without that
// bound, the linearizability search would try every record at each of its steps.
func lastCallBelow(revision int64, operations []porcupine.Operation) (call int64) {
	for _, operation := range operations {
		if response := operation.Output.(model.MaybeEtcdResponse); response.Txn != nil && response.Revision < revision {
			call = max(call, operation.Call)
		}
	}
	return call
}
