package main

// A client of go-zookeeper that notes what it asks and hears.

import (
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

var (
	start     = time.Now()
	lastValue atomic.Int64
	open      = zk.WorldACL(zk.PermAll)
)

func now() int64 { return int64(time.Since(start)) }

// The operations of all clients.
var noted struct {
	sync.Mutex
	history []operation
}

func note(op operation) {
	noted.Lock()
	defer noted.Unlock()
	noted.history = append(noted.history, op)
}

// historySoFar needs no copy, because operations are only appended.
func historySoFar() []operation {
	noted.Lock()
	defer noted.Unlock()
	return noted.history
}

type client struct {
	number int
	conn   *zk.Conn
	random *rand.Rand
	// The current TCP connection, and the number of those so far.
	socket atomic.Pointer[net.Conn]
	dialed atomic.Int64
	// True if it has several servers. Then it sometimes breaks its connection during a write, or between a sync and the read.
	roams bool
	// The last version that it has seen of each key.
	versions [keys]int
}

func connect(number int, servers []string, session time.Duration) *client {
	c := &client{number: number, random: rand.New(rand.NewSource(*seed<<8 + int64(number))), roams: len(servers) > 1}
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		socket, err := net.DialTimeout(network, address, timeout)
		if err == nil {
			c.socket.Store(&socket)
			c.dialed.Add(1)
		}
		return socket, err
	}
	conn, _, err := zk.Connect(servers, session, zk.WithDialer(dial), zk.WithLogger(log.New(io.Discard, "", 0)))
	c.conn = must(conn, err)
	return c
}

// hangUp breaks the connection. The library then takes the session to its next server.
func (c *client) hangUp() {
	if socket := c.socket.Load(); socket != nil {
		_ = (*socket).Close() // It may be closed already.
	}
}

func path(key int) string { return *root + "/" + names[key] }

// work sends one random request after the other until stop is closed.
func (c *client) work(writes bool, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(c.random.Int63n(int64(2 * pace)))):
		}
		if writes && c.random.Intn(3) > 0 {
			c.write(c.someWrite())
		} else {
			c.read(c.random.Intn(keys))
		}
	}
}

func (c *client) someWrite() []step {
	key := c.random.Intn(queue)
	value := func() int { return int(lastValue.Add(1)) }
	versioned, push := step{set, key, value(), c.versions[key]}, step{create, queue, value(), anyVersion}
	other := step{set, 1 - key, value(), anyVersion}
	choices := [][]step{
		{versioned},
		{versioned},
		{other},
		{push},
		{{check, key, 0, c.versions[key]}, other},
		// If the last step fails, the others must leave no trace.
		{push, other, versioned},
	}
	return choices[c.random.Intn(len(choices))]
}

func (c *client) write(steps []step) {
	op := operation{Client: c.number, Steps: steps, Call: now()}
	if c.roams && c.random.Intn(5) == 0 {
		time.AfterFunc(time.Duration(c.random.Int63n(int64(time.Millisecond))), c.hangUp)
	}
	heard, err := c.send(steps)
	op.Return, op.Server = now(), c.conn.Server()
	switch {
	case err == nil:
		op.Answer = heard
		for i, s := range steps {
			if s.Kind == set {
				c.versions[s.Key] = heard.Numbers[i]
			}
		}
	case errors.Is(err, zk.ErrBadVersion):
		op.Answer = answer{Outcome: badVersion, Failed: heard.Failed}
	case errors.Is(err, zk.ErrNoServer):
		return // The library has not sent it.
	case isLost(err):
		op.Answer = answer{Outcome: unknown}
	default:
		log.Fatalf("%s answered %+v with: %v", op.Server, steps, err)
	}
	note(op)
}

func (c *client) send(steps []step) (answer, error) {
	var requests []any
	for _, s := range steps {
		text, version := strconv.Itoa(s.Value), int32(s.Version)
		switch s.Kind {
		case check:
			requests = append(requests, &zk.CheckVersionRequest{Path: path(s.Key), Version: version})
		case set:
			requests = append(requests, &zk.SetDataRequest{Path: path(s.Key), Data: []byte(text), Version: version})
		case create:
			requests = append(requests, &zk.CreateRequest{Path: path(queue) + "/" + text + "-", Acl: open, Flags: zk.FlagSequence})
		}
	}
	results, err := c.request(requests)
	heard := answer{Outcome: done}
	if err != nil {
		// The steps before the failed one have no error.
		for heard.Failed < len(results) && results[heard.Failed].Error == nil {
			heard.Failed++
		}
		return heard, err
	}
	for _, result := range results {
		number := 0
		if result.Stat != nil {
			number = int(result.Stat.Version)
		} else if result.String != "" {
			_, number = parseChild(strings.TrimPrefix(result.String, path(queue)+"/"))
		}
		heard.Numbers = append(heard.Numbers, number)
	}
	return heard, nil
}

// request sends one request as it is, and several as a multi.
func (c *client) request(requests []any) ([]zk.MultiResponse, error) {
	if len(requests) > 1 {
		return c.conn.Multi(requests...)
	}
	var result zk.MultiResponse
	switch r := requests[0].(type) {
	case *zk.SetDataRequest:
		result.Stat, result.Error = c.conn.Set(r.Path, r.Data, r.Version)
	case *zk.CreateRequest:
		result.String, result.Error = c.conn.Create(r.Path, r.Data, r.Flags, r.Acl)
	}
	return []zk.MultiResponse{result}, result.Error
}

// read records a sync and the read behind it as one operation, and returns true if there is one.
//
// The promise holds for a session, also if it reconnects in between. But the library silently replaces an expired session, and
// forgets what that has seen. Such a read is left out. So is one without an answer, which has changed nothing.
func (c *client) read(key int) bool {
	op := operation{Client: c.number, Steps: []step{{Kind: read, Key: key}}, Call: now()}
	session := c.conn.SessionID()
	if !*plainReads {
		if _, err := c.conn.Sync(path(key)); !isAnswered(err) {
			return false
		}
	}
	dialed := c.dialed.Load()
	if c.roams && c.random.Intn(5) == 0 {
		c.hangUp()
	}
	seen, err := c.get(key)
	if !isAnswered(err) {
		seen, err = c.get(key)
	}
	op.Return, op.Server, op.Moved = now(), c.conn.Server(), c.dialed.Load() != dialed
	if !isAnswered(err) || session == 0 || c.conn.SessionID() != session {
		return false
	}
	op.Answer = answer{Outcome: done, Value: seen.Value, Numbers: []int{seen.Version}}
	c.versions[key] = seen.Version
	note(op)
	return true
}

func (c *client) get(key int) (cell, error) {
	if key != queue {
		data, stat, err := c.conn.Get(path(key))
		if err != nil {
			return cell{}, err
		}
		return cell{must(strconv.Atoi(string(data))), int(stat.Version)}, nil
	}
	children, _, err := c.conn.Children(path(queue))
	seen, last := cell{Version: len(children)}, -1
	for _, child := range children {
		if value, number := parseChild(child); number > last {
			seen.Value, last = value, number
		}
	}
	return seen, err
}

// parseChild splits a name like 17-0000000004.
func parseChild(name string) (value, number int) {
	must(fmt.Sscanf(name, "%d-%d", &value, &number))
	return value, number
}

// isLost is true for the errors that a fault explains.
func isLost(err error) bool {
	var network net.Error
	for _, lost := range []error{zk.ErrConnectionClosed, zk.ErrClosing, zk.ErrNoServer, zk.ErrSessionExpired, zk.ErrSessionMoved} {
		if errors.Is(err, lost) {
			return true
		}
	}
	return errors.As(err, &network)
}

// isAnswered ends the program at an error that no fault explains, such as a missing znode.
func isAnswered(err error) bool {
	if err != nil && !isLost(err) {
		log.Fatalf("unexpected answer: %v", err)
	}
	return err == nil
}
