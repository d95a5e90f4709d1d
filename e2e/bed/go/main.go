// The bed's clients of go-zookeeper. ../README.md describes arguments, steps and events.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

const session, pace, retry = 10 * time.Second, 250 * time.Millisecond, 50 * time.Millisecond

var (
	hosts = strings.Split(os.Args[1], ",")
	count = must(strconv.Atoi(os.Args[2]))
	path  = os.Args[3]
)

type client struct {
	number          int
	conn            *zk.Conn
	watch           <-chan zk.Event
	holds           bool
	watched, latest int32
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// The library hands its dialer an IP address, so the dialer must remember the host names that it verifies.
func dialer() zk.Dialer {
	if len(os.Args) < 5 {
		return net.DialTimeout
	}
	folder, roots, names := os.Args[4], x509.NewCertPool(), map[string]string{}
	roots.AppendCertsFromPEM(must(os.ReadFile(folder + "/ca.crt")))
	own := []tls.Certificate{must(tls.LoadX509KeyPair(folder+"/tls.crt", folder+"/tls.key"))}
	for _, host := range hosts {
		name, port, _ := strings.Cut(host, ":")
		ips, _ := net.LookupHost(name) // The library reports a name that does not resolve.
		for _, ip := range ips {
			names[net.JoinHostPort(ip, port)] = name
		}
	}
	return func(network, address string, timeout time.Duration) (net.Conn, error) {
		config := &tls.Config{RootCAs: roots, Certificates: own, ServerName: names[address]}
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, config)
	}
}

func (c *client) say(event ...any) {
	fmt.Println(append([]any{"bed", time.Now().UnixMilli(), c.number}, event...)...)
}

func (c *client) onEvent(event zk.Event) {
	if event.Type == zk.EventSession && event.State == zk.StateHasSession {
		c.say("connected")
	} else if event.Type == zk.EventSession && event.State == zk.StateExpired {
		c.say("expired")
	}
}

func (c *client) connect() {
	for {
		conn, _, err := zk.Connect(hosts, session, zk.WithDialer(dialer()), zk.WithEventCallback(c.onEvent))
		if err == nil {
			c.conn, c.watch = conn, nil
			return
		}
		log.Print(err)
		time.Sleep(time.Second)
	}
}

func (c *client) ensure(node string, flags int32) error {
	if _, err := c.conn.Create(node, nil, flags, zk.WorldACL(zk.PermAll)); err != zk.ErrNodeExists {
		return err
	}
	return nil
}

func (c *client) write() error {
	node := fmt.Sprint(path, "-", c.number)
	_, err := c.conn.Set(node, nil, -1)
	if err == zk.ErrNoNode {
		if c.holds {
			c.say("gone")
		}
		c.holds = false
		err = c.ensure(node, zk.FlagEphemeral)
	}
	c.holds = c.holds || err == nil
	return err
}

func (c *client) read() error {
	select {
	case <-c.watch:
		c.watch = nil
	default:
	}
	if c.watch != nil {
		_, stat, err := c.conn.Get(path)
		if err == nil {
			c.latest = stat.Version
		}
		return err
	}
	_, stat, watch, err := c.conn.GetW(path)
	if err == nil {
		c.watch, c.watched, c.latest = watch, stat.Version, stat.Version
	}
	return err
}

func (c *client) attempt(step int) error {
	if step == 0 {
		if err := c.ensure(path, 0); err != nil {
			return err
		}
	}
	switch {
	case step%2 == 1:
		return c.read()
	case step%(4*count) == 4*c.number+2:
		_, err := c.conn.Set(path, nil, -1)
		return err
	default:
		return c.write()
	}
}

func (c *client) take(step int) {
	for since := time.Now(); ; time.Sleep(retry) {
		var broken net.Error
		switch err := c.attempt(step); {
		case err == nil:
			return
		case err != zk.ErrConnectionClosed && err != zk.ErrNoServer && err != zk.ErrSessionExpired && !errors.As(err, &broken):
			log.Fatal(err)
		}
		// The library resolves names only once. If all addresses have changed, no server ever tells it that its session is over.
		if time.Since(since) > 2*session {
			c.say("expired")
			c.conn.Close()
			c.connect()
			since = time.Now()
		}
	}
}

func (c *client) run() {
	c.connect()
	for step := 0; ; step++ {
		began := time.Now()
		c.take(step)
		if waited := time.Since(began); waited >= retry {
			c.say("waited", waited.Milliseconds())
		}
		if step%4 == 3 {
			c.say("versions", c.watched, c.latest)
		}
		time.Sleep(pace)
	}
}

func main() {
	// After a reconnect, the library reads its last zxid for setWatches while other goroutines already take answers. If they
	// win, the watch misses a change, with Apache's server too. On one thread, they start only after that read.
	runtime.GOMAXPROCS(1)
	for number := 0; number < count; number++ {
		go (&client{number: number}).run()
		time.Sleep(pace / time.Duration(count))
	}
	select {}
}
