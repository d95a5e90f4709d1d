// Records one history with go-zookeeper, and checks it with Porcupine. docs/internals/linearizability.md describes the method.
//
// It prints "ready" when its clients work. Then it expects two lines: one when a fault begins, and one that describes the fault
// when it has ended. At the end of its input, it reads everything through each server, and prints its report as JSON.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	// The mean pause between two requests of a client.
	pace = 40 * time.Millisecond
	// The timeout for the checker, and for each thing that must work without a fault.
	patience = time.Minute
	// Some faults outlast the short session.
	shortSession, longSession = 4 * time.Second, 10 * time.Second
)

var (
	servers    = flag.String("servers", "", "all servers, with commas; the last one is an observer")
	writers    = flag.String("writers", "", "the servers that get writes, with commas")
	root       = flag.String("root", "/history", "a znode that does not exist yet")
	seed       = flag.Int64("seed", 1, "the seed for the requests")
	plainReads = flag.Bool("plain-reads", false, "read without sync")
	stem       = flag.String("keep", "history", "the path, without an extension, for the files of a history that does not pass")
)

func main() {
	flag.Parse()
	all := strings.Split(*servers, ",")
	history, f := record(all, strings.Split(*writers, ","))
	result := judge(history, f, all[len(all)-1], patience)
	if result.Verdict != "linearizable" {
		if err := keep(*stem, history, f, patience); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(string(must(json.Marshal(result))))
}

func record(all, writable []string) ([]operation, fault) {
	var clients []*client
	add := func(session time.Duration, servers ...string) *client {
		clients = append(clients, connect(len(clients), servers, session))
		return clients[len(clients)-1]
	}
	// The first clients only read. They stay with their servers, however stale those are.
	for _, server := range all {
		add(longSession, server)
	}
	for _, server := range writable {
		add(longSession, server)
	}
	add(shortSession, writable...)
	add(shortSession, writable...).createNodes()
	// Even a plain read must find the znodes.
	each(clients, func(c *client) {
		insist("a first sync", func() bool {
			_, err := c.conn.Sync(*root)
			return isAnswered(err)
		})
	})

	stop, faults := make(chan struct{}), make(chan fault)
	go func() {
		f := listen()
		waitForEnough(f, all[len(all)-1])
		close(stop)
		// This also ends the requests that hang.
		each(clients, func(c *client) { c.conn.Close() })
		faults <- f
	}()
	each(clients, func(c *client) { c.work(c.number >= len(all), stop) })
	f := <-faults

	// The last reads show if an acknowledged write is missing anywhere.
	for _, server := range all {
		add(longSession, server)
	}
	each(clients[len(clients)-len(all):], func(c *client) {
		for key := range names {
			insist("a last read through "+all[c.number+len(all)-len(clients)], func() bool { return c.read(key) })
		}
		c.conn.Close()
	})
	return historySoFar(), f
}

// waitForEnough lets the clients go on until the history proves something. After a fault that has ended all servers,
// go-zookeeper sleeps for a second, and may miss all of the calm that follows.
func waitForEnough(f fault, observer string) {
	for begin := time.Now(); time.Since(begin) < patience; time.Sleep(pace) {
		if _, isEnough := tally(historySoFar(), f, observer); isEnough {
			return
		}
	}
}

// listen notes when the fault begins and ends, and returns at the end of the input.
func listen() (f fault) {
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	if lines.Scan() {
		f.Begin = now()
	}
	for lines.Scan() {
		f.End, f.About = now(), lines.Text()
	}
	return f
}

func (c *client) createNodes() {
	requests := []any{&zk.CreateRequest{Path: *root, Acl: open}}
	for key := range names {
		requests = append(requests, &zk.CreateRequest{Path: path(key), Data: []byte("0"), Acl: open})
	}
	insist("the znodes", func() bool {
		_, err := c.conn.Multi(requests...)
		// An earlier attempt may have lost only its answer.
		return errors.Is(err, zk.ErrNodeExists) || isAnswered(err)
	})
}

// each runs work for all clients at once, and waits for them.
func each(clients []*client, work func(*client)) {
	var group sync.WaitGroup
	for _, c := range clients {
		group.Add(1)
		go func(c *client) {
			defer group.Done()
			work(c)
		}(c)
	}
	group.Wait()
}

// insist repeats an attempt until it succeeds, and ends the program if that takes too long.
func insist(what string, attempt func() bool) {
	timer := time.AfterFunc(patience, func() { log.Fatalf("waited %v for %s, then gave up", patience, what) })
	defer timer.Stop()
	for !attempt() {
		time.Sleep(pace)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
