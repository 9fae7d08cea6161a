package main

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

const (
	valueKey       = "value"
	writeInterval  = 50 * time.Millisecond
	requestTimeout = 10 * time.Second
	// So many objects are created before the first is updated or deleted.
	backlog = 20
)

type writerReport struct {
	Acknowledged int `json:"acknowledged"`
	// The values by name that the acknowledged writes should have left.
	Expected map[string]string `json:"expected"`
	// Objects that were created, but not found when they were to be updated or deleted.
	Missing []string `json:"missing"`
	// Errors of the attempts that were retried.
	Errors []string `json:"errors"`
	// The longest time that one write took, including its retries.
	SlowestMs int64 `json:"slowestMs"`
}

// writer creates ConfigMaps, and later updates or deletes each of them once, so that no write hides the loss of another.
// A write is retried until its outcome is known.
type writer struct {
	configMaps corev1.ConfigMapInterface
	created    int
	changed    int
	stop       chan struct{}

	mutex sync.Mutex
	state writerReport
}

func newWriter(configMaps corev1.ConfigMapInterface) *writer {
	return &writer{configMaps: configMaps, state: writerReport{Expected: map[string]string{}}}
}

func (w *writer) start(ctx context.Context) {
	if w.stop != nil {
		return
	}
	stop := make(chan struct{})
	w.stop = stop
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(writeInterval):
				w.writeNext(ctx)
			}
		}
	}()
}

// pause returns when no write is in flight.
func (w *writer) pause() {
	if w.stop != nil {
		w.stop <- struct{}{}
		w.stop = nil
	}
}

func (w *writer) writeNext(ctx context.Context) {
	if w.created-w.changed < backlog {
		w.created++
		w.write(ctx, w.created, "created")
		return
	}
	w.changed++
	if w.changed%2 == 0 {
		w.write(ctx, w.changed, "updated")
	} else {
		w.write(ctx, w.changed, "deleted")
	}
}

func (w *writer) write(ctx context.Context, number int, change string) {
	name := fmt.Sprintf("object-%05d", number)
	started := time.Now()
	for isRetry := false; ; isRetry = true {
		err := w.send(ctx, name, change)
		// An earlier attempt may have been applied although its response was lost.
		wasApplied := isRetry && (errors.IsAlreadyExists(err) || change == "deleted" && errors.IsNotFound(err))
		switch {
		case err == nil || wasApplied:
			w.acknowledge(name, change, time.Since(started))
			return
		case errors.IsNotFound(err):
			w.record(&w.state.Missing, name)
			return
		}
		w.record(&w.state.Errors, err.Error())
		time.Sleep(writeInterval)
	}
}

func (w *writer) send(ctx context.Context, name, change string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	configMap := &core.ConfigMap{ObjectMeta: meta.ObjectMeta{Name: name}, Data: map[string]string{valueKey: change}}
	switch change {
	case "created":
		_, err = w.configMaps.Create(ctx, configMap, meta.CreateOptions{})
	case "updated":
		_, err = w.configMaps.Update(ctx, configMap, meta.UpdateOptions{})
	default:
		err = w.configMaps.Delete(ctx, name, meta.DeleteOptions{})
	}
	return err
}

func (w *writer) acknowledge(name, change string, took time.Duration) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.state.Acknowledged++
	w.state.SlowestMs = max(w.state.SlowestMs, took.Milliseconds())
	if change == "deleted" {
		delete(w.state.Expected, name)
	} else {
		w.state.Expected[name] = change
	}
}

func (w *writer) record(list *[]string, item string) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	*list = append(*list, item)
}

func (w *writer) report() writerReport {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	state := w.state
	state.Expected = maps.Clone(state.Expected)
	state.Missing = append([]string{}, state.Missing...)
	state.Errors = append([]string{}, state.Errors...)
	return state
}
