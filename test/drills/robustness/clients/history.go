package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// history records what the clients saw. The module's RecordingClient cannot log in and cannot be
// passed to the concurrency package, so requests are recorded by a gRPC interceptor instead. That
// includes the writes of locks, which the model needs because it predicts every revision.
type history struct {
	start time.Time
	ids   identity.Provider

	mu         sync.Mutex
	operations []porcupine.Operation
	watches    []model.WatchOperation
	// successes counts by client name, and failures by error message.
	successes map[string]int
	failures  map[string]int
	// violations are found by the clients themselves, outside the model.
	violations []string
}

func newHistory() *history {
	return &history{
		start:      time.Now(),
		ids:        identity.NewIDProvider(),
		successes:  map[string]int{},
		failures:   map[string]int{},
		violations: []string{},
	}
}

// intercept runs inside the client's retry loop, so each attempt is an operation of its own.
func (h *history) intercept(ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	call := time.Since(h.start)
	err := invoke(ctx, method, request, response, conn, options...)
	h.record(request, response, call, time.Since(h.start), err)
	return err
}

func (h *history) record(request, response any, call, end time.Duration, err error) {
	// An AppendableHistory takes sequential requests only, so each request gets its own.
	one := model.NewAppendableHistory(h.ids)
	var txn *model.TxnRequest
	switch r := request.(type) {
	case *pb.RangeRequest:
		if !isModelled(r) {
			return
		}
		one.AppendRange(string(r.Key), string(r.RangeEnd), r.Revision, r.Limit, r.KeysOnly, call, end, (*clientv3.GetResponse)(response.(*pb.RangeResponse)), err)
	case *pb.PutRequest:
		one.AppendPutWithLease(string(r.Key), string(r.Value), r.Lease, call, end, (*clientv3.PutResponse)(response.(*pb.PutResponse)), err)
	case *pb.DeleteRangeRequest:
		one.AppendDelete(string(r.Key), call, end, (*clientv3.DeleteResponse)(response.(*pb.DeleteRangeResponse)), err)
	case *pb.TxnRequest:
		// AppendTxn drops leases and rejects the comparison of a lock, so it converts only the response.
		txn = modelTxn(r)
		one.AppendTxn(nil, nil, nil, call, end, modelledResponses(r, response.(*pb.TxnResponse)), err)
	case *pb.LeaseGrantRequest:
		granted := response.(*pb.LeaseGrantResponse)
		one.AppendLeaseGrant(call, end, &clientv3.LeaseGrantResponse{ResponseHeader: granted.Header, ID: clientv3.LeaseID(granted.ID)}, err)
	case *pb.LeaseRevokeRequest:
		one.AppendLeaseRevoke(r.ID, call, end, (*clientv3.LeaseRevokeResponse)(response.(*pb.LeaseRevokeResponse)), err)
	case *pb.CompactionRequest:
		one.AppendCompact(r.Revision, call, end, (*clientv3.CompactResponse)(response.(*pb.CompactionResponse)), err)
	default:
		return
	}
	operation := one.Operations()[0]
	if txn != nil {
		operation.Input = model.EtcdRequest{Type: model.Txn, Txn: txn}
	}
	// The model accepts any error, but no client uses a lease that it has revoked or allowed to expire.
	if _, isRevoke := request.(*pb.LeaseRevokeRequest); !isRevoke && errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
		h.violation("a live lease was not found: %v", request)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, operation)
}

func (h *history) recordWatch(watch model.WatchOperation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watches = append(h.watches, watch)
}

// count notes the outcome of one round of a client. Errors are expected while processes are killed.
func (h *history) count(client string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.successes[client]++
	} else if !errors.Is(err, context.Canceled) {
		h.failures[fmt.Sprintf("%.80s", status.Convert(err).Message())]++
	}
}

func (h *history) violation(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.violations = append(h.violations, fmt.Sprintf(format, args...))
}

type progress struct {
	Successes map[string]int `json:"successes"`
	Failures  map[string]int `json:"failures"`
}

func (h *history) progress() progress {
	h.mu.Lock()
	defer h.mu.Unlock()
	return progress{maps.Clone(h.successes), maps.Clone(h.failures)}
}
