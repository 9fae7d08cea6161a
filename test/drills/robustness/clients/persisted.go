package main

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// persistedRequests reads the order of writes from the WALs of idle leaders, one for each cluster
// in the order in which they accepted writes. A later WAL contributes only the requests that earlier
// ones lack, so the expected history up to a promotion does not depend on what etcd-syncer replicated.
//
// report.PersistedRequests cannot do this: it expects one cluster, without auth and without locks.
func persistedRequests(dataDirs []string) (requests []model.EtcdRequest, err error) {
	seen := map[uint64]bool{}
	for _, dir := range dataDirs {
		_, entries, err := report.ReadAllWALEntries(zap.NewNop(), datadir.ToWALDir(dir))
		if err != nil {
			return nil, fmt.Errorf("reading the WAL of %s: %w", dir, err)
		}
		for _, entry := range entries {
			if entry.GetType() != raftpb.EntryNormal || isV2Request(entry.Data) {
				continue
			}
			var r pb.InternalRaftRequest
			if err := proto.Unmarshal(entry.Data, &r); err != nil {
				return nil, fmt.Errorf("decoding entry %d of %s: %w", entry.GetIndex(), dir, err)
			}
			// Empty entries have no header.
			if r.Header == nil || seen[r.Header.ID] {
				continue
			}
			seen[r.Header.ID] = true
			if request, ok := modelEntry(&r); ok {
				requests = append(requests, request)
			}
		}
	}
	return requests, nil
}

// isV2Request recognizes the entries by which etcd 3.5 publishes members. They start with their ID
// in field 1, whereas a v3 request has its ID in the header.
func isV2Request(data []byte) bool {
	field, _, _ := protowire.ConsumeTag(data)
	return field == 1
}

// withoutLostWrites removes failed writes that reached no log. Each write with an unknown outcome
// can double the linearizability search, and the validator only removes unique ones without a lease.
// Removing one makes the check stricter: its effect can no longer explain a response.
func withoutLostWrites(operations []porcupine.Operation, persisted []model.EtcdRequest) []porcupine.Operation {
	unacknowledged := map[string]int{}
	for _, request := range persisted {
		unacknowledged[fingerprint(request)]++
	}
	for _, operation := range operations {
		if !hasFailed(operation) {
			unacknowledged[fingerprint(operation.Input)]--
		}
	}
	return slices.DeleteFunc(slices.Clone(operations), func(operation porcupine.Operation) bool {
		return hasFailed(operation) && unacknowledged[fingerprint(operation.Input)] <= 0
	})
}

func hasFailed(operation porcupine.Operation) bool {
	return operation.Output.(model.MaybeEtcdResponse).Error != ""
}

func fingerprint(request any) string {
	text, err := json.Marshal(request)
	if err != nil {
		panic(err)
	}
	return string(text)
}
