package main

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// isModelled is false for the reads by which a lock finds its owner: the model has no create revisions.
func isModelled(r *pb.RangeRequest) bool {
	return r.GetSortTarget() != pb.RangeRequest_CREATE
}

func modelTxn(r *pb.TxnRequest) *model.TxnRequest {
	txn := &model.TxnRequest{
		OperationsOnSuccess: modelOperations(r.Success...),
		OperationsOnFailure: modelOperations(r.Failure...),
	}
	for _, c := range r.Compare {
		switch {
		case c.Result == pb.Compare_GREATER && c.Target == pb.Compare_VERSION && c.GetVersion() == -1:
			// Always true. etcd-syncer adds it to forwarded transactions as a permission check.
		case c.Result == pb.Compare_EQUAL && c.Target == pb.Compare_MOD,
			// A create revision of 0 and a mod revision of 0 both mean that the key does not exist.
			c.Result == pb.Compare_EQUAL && c.Target == pb.Compare_CREATE && c.GetCreateRevision() == 0:
			txn.Conditions = append(txn.Conditions, model.EtcdCondition{Key: string(c.Key), ExpectedRevision: c.GetModRevision()})
		default:
			panic(fmt.Sprintf("the model does not support the comparison %v", c))
		}
	}
	return txn
}

func modelOperations(ops ...*pb.RequestOp) (operations []model.EtcdOperation) {
	for _, op := range ops {
		switch r := op.Request.(type) {
		case *pb.RequestOp_RequestPut:
			operations = append(operations, modelPut(r.RequestPut))
		case *pb.RequestOp_RequestDeleteRange:
			operations = append(operations, modelDelete(r.RequestDeleteRange))
		case *pb.RequestOp_RequestRange:
			if read := r.RequestRange; isModelled(read) {
				options := model.RangeOptions{Start: string(read.Key), End: string(read.RangeEnd)}
				operations = append(operations, model.EtcdOperation{Type: model.RangeOperation, Range: options})
			}
		case *pb.RequestOp_RequestTxn:
			// etcd-syncer adds one without any effect to replicated transactions, as a permission check.
			if len(r.RequestTxn.Compare)+len(r.RequestTxn.Success) > 0 {
				panic(fmt.Sprintf("the model does not support the nested transaction %v", op))
			}
		default:
			panic(fmt.Sprintf("the model does not support the operation %v", op))
		}
	}
	return operations
}

func modelPut(r *pb.PutRequest) model.EtcdOperation {
	options := model.PutOptions{Key: string(r.Key), Value: model.ToValueOrHash(string(r.Value)), LeaseID: r.Lease}
	return model.EtcdOperation{Type: model.PutOperation, Put: options}
}

func modelDelete(r *pb.DeleteRangeRequest) model.EtcdOperation {
	return model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: string(r.Key)}}
}

// modelledResponses omits the responses to the reads that modelTxn omits. Surplus responses are kept,
// so that the model rejects them.
func modelledResponses(request *pb.TxnRequest, response *pb.TxnResponse) *clientv3.TxnResponse {
	branch := request.Failure
	if response.Succeeded {
		branch = request.Success
	}
	kept := &clientv3.TxnResponse{Header: response.Header, Succeeded: response.Succeeded}
	for i, r := range response.Responses {
		if i >= len(branch) || isModelled(branch[i].GetRequestRange()) {
			kept.Responses = append(kept.Responses, r)
		}
	}
	return kept
}

// modelEntry returns false for log entries that do not affect keys, leases or the compacted revision.
func modelEntry(r *pb.InternalRaftRequest) (model.EtcdRequest, bool) {
	single := func(operation model.EtcdOperation) model.EtcdRequest {
		return model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{OperationsOnSuccess: []model.EtcdOperation{operation}}}
	}
	switch {
	case r.Put != nil:
		return single(modelPut(r.Put)), true
	case r.DeleteRange != nil:
		return single(modelDelete(r.DeleteRange)), true
	case r.Txn != nil:
		return model.EtcdRequest{Type: model.Txn, Txn: modelTxn(r.Txn)}, true
	case r.LeaseGrant != nil:
		return model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: r.LeaseGrant.ID}}, true
	case r.LeaseRevoke != nil:
		return model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: r.LeaseRevoke.ID}}, true
	case r.Compaction != nil:
		return model.EtcdRequest{Type: model.Compact, Compact: &model.CompactRequest{Revision: r.Compaction.Revision}}, true
	}
	return model.EtcdRequest{}, false
}
