package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"time"
)

// kube-apiserver has an etcd client for each resource. With this many, every member is likely to serve a watch.
var collections = []string{
	"api/v1/namespaces/default/configmaps",
	"api/v1/namespaces/default/endpoints",
	"api/v1/namespaces/default/limitranges",
	"api/v1/namespaces/default/secrets",
	"api/v1/namespaces/default/serviceaccounts",
	"api/v1/nodes",
	"apis/coordination.k8s.io/v1/namespaces/default/leases",
	"apis/networking.k8s.io/v1/namespaces/default/networkpolicies",
	"apis/policy/v1/namespaces/default/poddisruptionbudgets",
	"apis/rbac.authorization.k8s.io/v1/clusterroles",
	"apis/rbac.authorization.k8s.io/v1/namespaces/default/roles",
	"apis/scheduling.k8s.io/v1/priorityclasses",
}

const patchInterval = time.Second

// startKubernetesClients patches and watches one object of each resource.
func startKubernetesClients(c config) {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: c.APIIdentity.tlsConfig(), ForceAttemptHTTP2: true}}
	for _, collection := range collections {
		url, self := c.APIServer+"/"+collection, observation{Kind: "kubernetes", Client: collection}
		for {
			status, err := send(client, http.MethodPost, url, "application/json", `{"metadata":{"name":"drill"}}`)
			if err == nil || status == http.StatusConflict {
				break
			}
			log.Println(err)
			time.Sleep(patchInterval)
		}
		go keepPatching(client, url+"/drill", self)
		go func() {
			for ; ; time.Sleep(writeInterval) {
				log.Println(url, watchObject(client, url+"?watch=true&fieldSelector=metadata.name=drill", self))
			}
		}()
	}
}

func keepPatching(client *http.Client, url string, self observation) {
	for now := range time.Tick(patchInterval) {
		patch := fmt.Sprintf(`{"metadata":{"annotations":{"time":"%d"}}}`, now.UnixNano())
		if _, err := send(client, http.MethodPatch, url, "application/merge-patch+json", patch); err != nil {
			log.Println(err)
		} else {
			self.report("write")
		}
	}
}

func watchObject(client *http.Client, url string, self observation) error {
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	for decoder := json.NewDecoder(response.Body); ; {
		var event struct{ Type string }
		if err := decoder.Decode(&event); err != nil {
			return err
		}
		// Each new watch begins with ADDED, even if the API server's cache is stale.
		if event.Type == "MODIFIED" {
			self.report("event")
		}
	}
}

func send(client *http.Client, method, url, contentType, body string) (status int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	request := must(http.NewRequestWithContext(ctx, method, url, strings.NewReader(body)))
	request.Header.Set("Content-Type", contentType)
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s", method, url, answer)
	}
	return response.StatusCode, err
}
