// Command clients puts load on etcd with its Go client, records the history, and validates it with
// etcd's tests/robustness module. It reads one JSON command per line and prints one JSON reply for each.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
)

type command struct {
	Name string
	// Group names a set of clients that move together.
	Group     string
	Endpoints []string
	// Source is a second list of endpoints, for commands that use both clusters.
	Source    []string
	RaftIndex uint64
	DataDirs  []string
	// Lock is the lock of one holder. HeldLocks are those for which a group waits.
	Lock      string
	HeldLocks []string
	// The files for mutual TLS.
	CA, Cert, Key string
}

type reply struct {
	Result any    `json:"result"`
	Error  string `json:"error,omitempty"`
}

type drill struct {
	history *history
	locks   *lockMonitor
	groups  map[string]*group
	holders map[string]*holder
	pauses  *pauseMeter
	stale   *staleReader
}

func main() {
	replies := json.NewEncoder(os.Stdout)
	// The validators print differences to standard output.
	os.Stdout = os.Stderr
	h := newHistory()
	d := &drill{history: h, locks: newLockMonitor(h), groups: map[string]*group{}, holders: map[string]*holder{}}
	for commands := json.NewDecoder(os.Stdin); ; {
		var c command
		if err := commands.Decode(&c); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		result, err := d.execute(c)
		r := reply{Result: result}
		if err != nil {
			r.Error = err.Error()
		}
		if err := replies.Encode(r); err != nil {
			log.Fatal(err)
		}
	}
}

func (d *drill) execute(c command) (result any, err error) {
	switch c.Name {
	case "use-tls":
		return nil, useTLS(c.CA, c.Cert, c.Key)
	case "age":
		return age(d.history, c.Endpoints, c.RaftIndex)
	case "connect":
		if d.groups[c.Group] == nil {
			d.groups[c.Group] = newGroup(c.Group, d.history, d.locks)
		}
		return nil, d.groups[c.Group].connect(c.Endpoints, c.HeldLocks)
	case "progress":
		return d.history.progress(), nil
	case "hold-lock":
		d.holders[c.Lock], err = holdLock(d.history, d.locks, c.Lock, c.Endpoints)
		return nil, err
	case "move-lock":
		return nil, d.holders[c.Lock].move(c.Endpoints)
	case "release-lock":
		return d.holders[c.Lock].release()
	case "connect-stale-reader":
		d.stale, err = newStaleReader(d.history, c.Source, c.Endpoints)
		return nil, err
	case "read-stale":
		return d.stale.read()
	case "try-token":
		return tryToken(d.history, c.Source, c.Endpoints)
	case "measure-pauses":
		d.pauses, err = newPauseMeter(d.history, c.Endpoints)
		return nil, err
	case "longest-pause":
		return d.pauses.takeLongest()
	case "stop-measuring":
		return nil, d.pauses.stop()
	case "stop":
		return stopGroups(d.history, d.groups, c.Endpoints)
	case "validate":
		return validateHistory(d.history, d.stale, c.DataDirs)
	}
	return nil, fmt.Errorf("unknown command %q", c.Name)
}
