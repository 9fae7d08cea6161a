package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// The users and the prefix are set up by ../deployment.ts.
const (
	appUser  = "app"
	rootUser = "root"
	password = "drill"
	prefix   = "/drill/"
)

const (
	// requestTimeout exceeds the 7 s after which a member gives up a request.
	requestTimeout = 10 * time.Second
	stepTimeout    = 60 * time.Second
)

// clientTLS applies to all connections. It is nil for plain HTTP.
var clientTLS *tls.Config

func useTLS(caFile, certFile, keyFile string) error {
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return err
	}
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s contains no certificate", caFile)
	}
	clientTLS = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}}
	return nil
}

func clientConfig(endpoints []string) clientv3.Config {
	// With gRPC's default backoff a client may ignore a restarted member for two minutes.
	reconnect := backoff.DefaultConfig
	reconnect.MaxDelay = time.Second
	return clientv3.Config{
		Endpoints:   endpoints,
		TLS:         clientTLS,
		DialTimeout: stepTimeout,
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: requestTimeout}),
		},
	}
}

// connect returns a client whose key-value and lease requests are all recorded in h.
func (h *history) connect(user string, endpoints ...string) (*clientv3.Client, error) {
	config := clientConfig(endpoints)
	config.Username, config.Password = user, password
	config.DialOptions = append(config.DialOptions, grpc.WithChainUnaryInterceptor(h.intercept))
	return clientv3.New(config)
}

// pause returns false if ctx was cancelled before the time had passed.
func pause(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(duration):
		return true
	}
}

// retry repeats attempt until it succeeds, and returns its last error after stepTimeout.
func retry(attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	for {
		if err := attempt(ctx); err == nil || !pause(ctx, 200*time.Millisecond) {
			return err
		}
	}
}
