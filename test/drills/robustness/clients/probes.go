package main

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// age raises the raft index of a new cluster above target, and returns it. The model must see a read
// at revision 1 and every later revision, so the entries are unrecorded deletes of a missing key.
func age(h *history, endpoints []string, target uint64) (uint64, error) {
	const writers = 32
	ctx, cancel := context.WithTimeout(context.Background(), 3*stepTimeout)
	defer cancel()
	config := clientConfig(endpoints)
	config.Username, config.Password = rootUser, password
	unrecorded, err := clientv3.New(config)
	if err != nil {
		return 0, err
	}
	defer unrecorded.Close()
	var deletes errgroup.Group
	deletes.SetLimit(writers)
	for range target {
		deletes.Go(func() error {
			_, err := unrecorded.Delete(ctx, "missing")
			return err
		})
	}
	if err := deletes.Wait(); err != nil {
		return 0, err
	}
	recorded, err := h.connect(appUser, endpoints[0])
	if err != nil {
		return 0, err
	}
	defer recorded.Close()
	if _, err := recorded.Get(ctx, randomKey()); err != nil {
		return 0, err
	}
	status, err := unrecorded.Status(ctx, endpoints[0])
	if err != nil {
		return 0, err
	}
	return status.RaftIndex, nil
}

// tryToken logs in at the source and returns how each endpoint answers a read with that token.
func tryToken(h *history, source, endpoints []string) (answers []string, err error) {
	client, err := h.connect(appUser, source...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	login, err := client.Authenticate(context.Background(), appUser, password)
	if err != nil {
		return nil, err
	}
	for _, endpoint := range endpoints {
		config := clientConfig([]string{endpoint})
		config.Token = login.Token
		moved, err := clientv3.New(config)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*requestTimeout)
		answer := "accepted"
		if _, err := moved.Get(ctx, randomKey()); err != nil {
			answer = err.Error()
		}
		cancel()
		answers = append(answers, answer)
		if err := moved.Close(); err != nil {
			return nil, err
		}
	}
	return answers, nil
}

// staleReader produces a real violation as a control: a serializable read at a lagging standby,
// recorded as if it were linearizable. The read is kept in a history of its own.
type staleReader struct {
	history         *history
	source, standby *clientv3.Client
}

// newStaleReader logs in beforehand, because the standby accepts no logins while etcd-syncer is down.
func newStaleReader(h *history, source, standby []string) (*staleReader, error) {
	s := &staleReader{history: newHistory()}
	s.history.start, s.history.ids = h.start, h.ids
	var sourceErr, standbyErr error
	s.source, sourceErr = h.connect(appUser, source...)
	s.standby, standbyErr = s.history.connect(appUser, standby[0])
	return s, errors.Join(sourceErr, standbyErr)
}

// read writes at the source, reads at the standby, and returns how many revisions the read lagged.
func (s *staleReader) read() (int64, error) {
	defer s.source.Close()
	defer s.standby.Close()
	key := randomKey()
	written, err := s.source.Put(context.Background(), key, s.history.uniqueValue())
	if err != nil {
		return 0, fmt.Errorf("writing at the source: %w", err)
	}
	read, err := s.standby.Get(context.Background(), key, clientv3.WithSerializable())
	if err != nil {
		return 0, fmt.Errorf("reading at the standby: %w", err)
	}
	return written.Header.Revision - read.Header.Revision, nil
}
