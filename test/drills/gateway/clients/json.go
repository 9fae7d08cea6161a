package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"time"
)

// requestHeader lets capture recognize a request on the network.
const requestHeader = "X-Drill-Request"

type login struct {
	Name     string `json:"name"`
	Password string `json:"password"`
}

type putRequest struct {
	Key    []byte `json:"key"`
	Value  []byte `json:"value"`
	PrevKV bool   `json:"prev_kv"`
}

type putResponse struct {
	Header struct {
		ClusterID string `json:"cluster_id"`
	}
	PrevKV struct{ Value []byte } `json:"prev_kv"`
}

// jsonClient works like a script with curl: each request has a connection of its own, and a short timeout.
type jsonClient struct {
	http  *http.Client
	login login
	token string
	self  observation
	// The cluster that acknowledged the first write, and the last value that it acknowledged.
	clusterID, acknowledged string
}

// startJSONClients starts one client for each member. With three endpoints, each prefers a different one.
func startJSONClients(c config) {
	for i := range members {
		transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: c.JSONIdentity.tlsConfig()}
		client := jsonClient{
			http:  &http.Client{Transport: transport, Timeout: time.Second},
			login: c.JSONLogin,
			self:  observation{Kind: "json", Client: fmt.Sprintf("%s/json/%d", c.Prefix, i)},
		}
		go client.keepWriting(c.JSONEndpoints, i)
	}
}

// keepWriting gives every attempt a higher value. A failed one is retried at the next endpoint.
func (c *jsonClient) keepWriting(endpoints []string, preferred int) {
	attempts := 0
	for range time.Tick(writeInterval) {
		for i := range endpoints {
			attempts++
			if c.put(endpoints[(preferred+i)%len(endpoints)], fmt.Sprintf("%s/%08d", c.self.Client, attempts)) {
				break
			}
		}
	}
}

func (c *jsonClient) put(endpoint, value string) (isAcknowledged bool) {
	var response putResponse
	status, err := c.post(endpoint+"/v3/kv/put", value, putRequest{[]byte(c.self.Client), []byte(value), true}, &response)
	if err != nil {
		c.about(value).report("gave up")
		log.Println(value, err)
		if status == http.StatusBadRequest || status == http.StatusUnauthorized {
			c.authenticate(endpoint)
		}
		return false
	}
	if c.clusterID == "" {
		c.clusterID = response.Header.ClusterID
	}
	c.self.report("write")
	if response.Header.ClusterID != c.clusterID {
		c.about(value).report("other cluster")
		return true
	}
	if previous := string(response.PrevKV.Value); previous < c.acknowledged {
		c.about(previous).report("overwrite")
	}
	c.acknowledged = value
	return true
}

func (c *jsonClient) about(request string) observation {
	o := c.self
	o.Request = request
	return o
}

func (c *jsonClient) authenticate(endpoint string) {
	var response struct{ Token string }
	c.token = ""
	if _, err := c.post(endpoint+"/v3/auth/authenticate", "login", c.login, &response); err != nil {
		log.Println(c.self.Client, err)
	}
	c.token = response.Token
}

func (c *jsonClient) post(url, name string, body, result any) (status int, err error) {
	request := must(http.NewRequest(http.MethodPost, url, bytes.NewReader(must(json.Marshal(body)))))
	request.Header.Set(requestHeader, name)
	if c.token != "" {
		request.Header.Set("Authorization", c.token)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return response.StatusCode, fmt.Errorf("%s: %s", url, response.Status)
	}
	return response.StatusCode, json.NewDecoder(response.Body).Decode(result)
}
