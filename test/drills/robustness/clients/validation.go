package main

import (
	"errors"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

const linearizationTimeout = 2 * time.Minute

// verdict has "Success", "Failure: reason" or "Timeout" for each validator, and "" if it was skipped.
type verdict struct {
	Assumptions   string  `json:"assumptions"`
	Linearization string  `json:"linearization"`
	Watch         string  `json:"watch"`
	Serializable  string  `json:"serializable"`
	Seconds       float64 `json:"seconds"`
}

type validation struct {
	// Answered counts the requests that have a response, by kind.
	Answered map[string]int `json:"answered"`
	// Unacknowledged counts failed writes that may have reached a log.
	Unacknowledged int      `json:"unacknowledged"`
	PrimaryRecords int      `json:"primaryRecords"`
	Watches        int      `json:"watches"`
	Events         int      `json:"events"`
	Violations     []string `json:"violations"`

	History verdict `json:"history"`
	// The controls: the same history with one defect each.
	StaleRead    verdict `json:"staleRead"`
	MissingEvent verdict `json:"missingEvent"`
	WrongOldRead verdict `json:"wrongOldRead"`
}

// validateHistory must not be called before all clients have stopped.
// Without a stale reader, that control is skipped.
func validateHistory(h *history, stale *staleReader, dataDirs []string) (*validation, error) {
	persisted, err := persistedRequests(dataDirs)
	if err != nil {
		return nil, err
	}
	operations := withoutLostWrites(h.operations, persisted)
	records := primaryRecordWrites(h, persisted)
	tamperedWatches, watchErr := withMissingEvent(h.watches)
	tamperedReads, readErr := withWrongOldRead(operations)
	if err := errors.Join(watchErr, readErr); err != nil {
		return nil, err
	}
	logger, err := zap.NewProduction()
	if err != nil {
		return nil, err
	}
	run := func(logger *zap.Logger, operations []porcupine.Operation, watches []model.WatchOperation) verdict {
		start := time.Now()
		reports := []report.ClientReport{{KeyValue: operations, Watch: watches}, {KeyValue: records}}
		r := validate.ValidateAndReturnVisualize(logger, validate.Config{}, reports, persisted, linearizationTimeout)
		return verdict{r.Assumptions.String(), r.Linearization.String(), r.Watch.String(), r.Serializable.String(), time.Since(start).Seconds()}
	}
	var staleRead verdict
	if stale != nil {
		staleRead = run(zap.NewNop(), slices.Concat(operations, stale.history.operations), h.watches)
	}
	v := &validation{
		Answered:       map[string]int{},
		PrimaryRecords: len(records),
		Watches:        len(h.watches),
		Events:         report.ClientReport{Watch: h.watches}.WatchEventCount(),
		Violations:     h.violations,
		StaleRead:      staleRead,
		MissingEvent:   run(zap.NewNop(), operations, tamperedWatches),
		WrongOldRead:   run(zap.NewNop(), tamperedReads, h.watches),
		// Last, so that the end of the log explains a failure of the real history.
		History: run(logger, operations, h.watches),
	}
	for _, operation := range operations {
		if hasFailed(operation) {
			v.Unacknowledged++
		} else {
			v.Answered[kindOf(operation.Input.(model.EtcdRequest))]++
		}
	}
	return v, nil
}

func kindOf(r model.EtcdRequest) string {
	switch {
	case r.Type == model.Range && r.Range.Revision != 0:
		return "rangeAtRevision"
	case r.Type == model.Range && r.Range.End == "":
		return "get"
	case r.Type != model.Txn || len(r.Txn.Conditions) > 0:
		return string(r.Type)
	case r.Txn.OperationsOnSuccess[0].Type == model.DeleteOperation:
		return "delete"
	}
	return "put"
}

// withMissingEvent removes one response from the middle of a watch.
func withMissingEvent(watches []model.WatchOperation) ([]model.WatchOperation, error) {
	for i, watch := range watches {
		for j := 1; j+1 < len(watch.Responses); j++ {
			if slices.ContainsFunc(watch.Responses[j-1:j+2], func(r model.WatchResponse) bool { return len(r.Events) == 0 }) {
				continue
			}
			tampered := slices.Clone(watches)
			tampered[i].Responses = slices.Delete(slices.Clone(watch.Responses), j, j+1)
			return tampered, nil
		}
	}
	return nil, errors.New("no watch received three responses with events in a row")
}

// withWrongOldRead removes a key from the response to one read at a past revision.
func withWrongOldRead(operations []porcupine.Operation) ([]porcupine.Operation, error) {
	for i, operation := range operations {
		request, response := operation.Input.(model.EtcdRequest), operation.Output.(model.MaybeEtcdResponse)
		if kindOf(request) != "rangeAtRevision" || request.Range.Revision >= response.Revision || len(response.Range.KVs) == 0 {
			continue
		}
		response.Range = &model.RangeResponse{KVs: response.Range.KVs[1:], Count: response.Range.Count - 1}
		tampered := slices.Clone(operations)
		tampered[i].Output = response
		return tampered, nil
	}
	return nil, errors.New("no read at a past revision returned a key")
}
