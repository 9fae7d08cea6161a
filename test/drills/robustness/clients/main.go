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
}

type reply struct {
	Result any    `json:"result"`
	Error  string `json:"error,omitempty"`
}

type drill struct {
	history *history
	locks   *lockMonitor
	groups  map[string]*group
	holder  *holder
	stale   *staleReader
}

func main() {
	replies := json.NewEncoder(os.Stdout)
	// The validators print differences to standard output.
	os.Stdout = os.Stderr
	h := newHistory()
	d := &drill{history: h, locks: newLockMonitor(h), groups: map[string]*group{}}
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
	case "age":
		return age(d.history, c.Endpoints, c.RaftIndex)
	case "connect":
		if d.groups[c.Group] == nil {
			d.groups[c.Group] = newGroup(c.Group, d.history, d.locks)
		}
		return nil, d.groups[c.Group].connect(c.Endpoints)
	case "progress":
		return d.history.progress(), nil
	case "hold-lock":
		d.holder, err = holdLock(d.history, d.locks, c.Endpoints)
		return nil, err
	case "move-lock":
		return nil, d.holder.move(c.Endpoints)
	case "release-lock":
		return d.holder.release()
	case "connect-stale-reader":
		d.stale, err = newStaleReader(d.history, c.Source, c.Endpoints)
		return nil, err
	case "read-stale":
		return d.stale.read()
	case "try-token":
		return tryToken(d.history, c.Source, c.Endpoints)
	case "stop":
		return stopGroups(d.history, d.groups, c.Endpoints)
	case "validate":
		return validateHistory(d.history, d.stale.history, c.DataDirs)
	}
	return nil, fmt.Errorf("unknown command %q", c.Name)
}
