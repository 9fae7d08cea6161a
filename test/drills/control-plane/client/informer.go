package main

import (
	"context"
	"sync"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
)

type object struct {
	ResourceVersion string `json:"resourceVersion"`
	Value           string `json:"value"`
}

type informerReport struct {
	// The informer's cache, by name.
	Objects map[string]object `json:"objects"`
	// The informer's requests in order: "list" (also a streaming list), or "watch" for one that resumes at a resourceVersion.
	Requests []string `json:"requests"`
}

// recordingInformer is an unmodified shared informer whose requests are recorded.
type recordingInformer struct {
	store    cache.Store
	mutex    sync.Mutex
	requests []string
}

func startInformer(ctx context.Context, configMaps corev1.ConfigMapInterface) *recordingInformer {
	r := &recordingInformer{}
	informer := cache.NewSharedInformer(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options meta.ListOptions) (runtime.Object, error) {
			r.record("list")
			return configMaps.List(ctx, options)
		},
		WatchFuncWithContext: func(ctx context.Context, options meta.ListOptions) (watch.Interface, error) {
			if options.SendInitialEvents != nil && *options.SendInitialEvents {
				r.record("list")
			} else {
				r.record("watch")
			}
			return configMaps.Watch(ctx, options)
		},
	}, &core.ConfigMap{}, 0)
	r.store = informer.GetStore()
	go informer.RunWithContext(ctx)
	return r
}

func (r *recordingInformer) record(request string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.requests = append(r.requests, request)
}

func (r *recordingInformer) report() informerReport {
	objects := map[string]object{}
	for _, item := range r.store.List() {
		configMap := item.(*core.ConfigMap)
		objects[configMap.Name] = object{configMap.ResourceVersion, configMap.Data[valueKey]}
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return informerReport{objects, append([]string{}, r.requests...)}
}
