// The scenarios of tests/system/clients/official.py with the official Go client.
//
//	go-client URL SCENARIO
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const wait = 20 * time.Second

func check(err error) {
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
}

func insist(ok bool, what string) {
	if !ok {
		check(errors.New(what))
	}
}

func connect(url string, options ...nats.Option) *nats.Conn {
	nc, err := nats.Connect(url, append([]nats.Option{nats.Timeout(wait)}, options...)...)
	check(err)
	return nc
}

func publish(url string) {
	a, b := connect(url), connect(url)
	sub, err := b.SubscribeSync("greet.*")
	check(err)
	check(b.Flush())
	for i := 0; i < 1000; i++ {
		check(a.Publish("greet.joe", []byte(fmt.Sprint(i))))
	}
	check(a.Flush())
	for i := 0; i < 1000; i++ {
		m, err := sub.NextMsg(wait)
		check(err)
		insist(string(m.Data) == fmt.Sprint(i) && m.Subject == "greet.joe", "order")
	}
	check(sub.Unsubscribe())
}

func request(url string) {
	a, b := connect(url), connect(url)
	_, err := b.Subscribe("service", func(m *nats.Msg) { check(m.Respond(append([]byte("re:"), m.Data...))) })
	check(err)
	check(b.Flush())
	for i := 0; i < 100; i++ {
		m, err := a.Request("service", []byte(fmt.Sprint(i)), wait)
		check(err)
		insist(string(m.Data) == fmt.Sprintf("re:%d", i), "answer")
	}
	_, err = a.Request("nobody", nil, wait)
	insist(errors.Is(err, nats.ErrNoResponders), "no responders")
}

func queue(url string) {
	a := connect(url)
	counts := make([]atomic.Int64, 4)
	for i := range counts {
		c := connect(url)
		_, err := c.QueueSubscribe("jobs", "q", func(*nats.Msg) { counts[i].Add(1) })
		check(err)
		check(c.Flush())
	}
	for i := 0; i < 1000; i++ {
		check(a.Publish("jobs", []byte("x")))
	}
	check(a.Flush())
	sum := int64(0)
	for end := time.Now().Add(wait); sum != 1000 && time.Now().Before(end); time.Sleep(time.Millisecond) {
		sum = 0
		for i := range counts {
			sum += counts[i].Load()
		}
	}
	insist(sum == 1000, "each message once")
	for i := range counts {
		insist(counts[i].Load() > 100, "every member works")
	}
}

func headers(url string) {
	a, b := connect(url), connect(url)
	sub, err := b.SubscribeSync("h")
	check(err)
	check(b.Flush())
	m := nats.NewMsg("h")
	m.Header.Add("Key", "one")
	m.Header.Add("Key", "two")
	m.Data = []byte("body")
	check(a.PublishMsg(m))
	got, err := sub.NextMsg(wait)
	check(err)
	insist(len(got.Header["Key"]) == 2 && got.Header["Key"][1] == "two", "header")
	insist(string(got.Data) == "body", "body")
}

func drain(url string) {
	closed := make(chan bool)
	a := connect(url)
	b := connect(url, nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
	var seen atomic.Int64
	_, err := b.Subscribe("d", func(*nats.Msg) { seen.Add(1); time.Sleep(100 * time.Microsecond) })
	check(err)
	check(b.Flush())
	for i := 0; i < 1000; i++ {
		check(a.Publish("d", []byte("x")))
	}
	check(a.Flush())
	check(b.Drain())
	select {
	case <-closed:
	case <-time.After(wait):
		insist(false, "drain ends")
	}
	insist(seen.Load() == 1000, fmt.Sprint("drained ", seen.Load()))
}

func reconnect(url string) {
	back := make(chan bool, 1)
	nc := connect(url, nats.ReconnectWait(20*time.Millisecond), nats.MaxReconnects(-1),
		nats.ReconnectHandler(func(*nats.Conn) { back <- true }))
	sub, err := nc.SubscribeSync("again")
	check(err)
	check(nc.Flush())
	fmt.Println("READY")
	select {
	case <-back:
	case <-time.After(wait):
		insist(false, "reconnect")
	}
	check(nc.Publish("again", []byte("hello")))
	m, err := sub.NextMsg(wait)
	check(err)
	insist(string(m.Data) == "hello", "message after reconnect")
}

// Streams in memory, consumed in each way; keys, values and objects on top of them.
func streams(url string) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	js, err := jetstream.New(connect(url))
	check(err)
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "S", Subjects: []string{"s.*"}, Storage: jetstream.MemoryStorage})
	check(err)
	for i := 1; i <= 500; i++ {
		ack, err := js.Publish(ctx, fmt.Sprintf("s.%d", i%2), []byte(fmt.Sprint(i)))
		check(err)
		insist(ack.Sequence == uint64(i), "sequence")
	}
	c, err := s.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: "d", AckPolicy: jetstream.AckExplicitPolicy})
	check(err)
	batch, err := c.Fetch(100)
	check(err)
	n := 0
	for m := range batch.Messages() {
		n++
		insist(string(m.Data()) == fmt.Sprint(n), "order")
		check(m.DoubleAck(ctx))
	}
	check(batch.Error())
	insist(n == 100, "a batch")
	all := make(chan bool)
	run, err := c.Consume(func(m jetstream.Msg) {
		n++
		insist(string(m.Data()) == fmt.Sprint(n), "order")
		check(m.Ack())
		if n == 500 {
			close(all)
		}
	})
	check(err)
	<-all
	run.Stop()
	ordered, err := js.OrderedConsumer(ctx, "S", jetstream.OrderedConsumerConfig{FilterSubjects: []string{"s.1"}})
	check(err)
	for i := 1; i < 500; i += 2 {
		m, err := ordered.Next()
		check(err)
		insist(string(m.Data()) == fmt.Sprint(i), "ordered")
	}
	kv, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "B", History: 5, Storage: jetstream.MemoryStorage})
	check(err)
	watch, err := kv.WatchAll(ctx)
	check(err)
	insist(<-watch.Updates() == nil, "nothing yet")
	revision, err := kv.Create(ctx, "a", []byte("one"))
	check(err)
	_, err = kv.Update(ctx, "a", []byte("two"), revision)
	check(err)
	_, err = kv.Create(ctx, "a", []byte("three"))
	insist(errors.Is(err, jetstream.ErrKeyExists), "created twice")
	insist(string((<-watch.Updates()).Value()) == "one" && string((<-watch.Updates()).Value()) == "two", "watched")
	objects, err := js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "O", Storage: jetstream.MemoryStorage})
	check(err)
	big := bytes.Repeat([]byte("0123456789"), 100000)
	_, err = objects.PutBytes(ctx, "big", big)
	check(err)
	got, err := objects.GetBytes(ctx, "big")
	check(err)
	insist(bytes.Equal(got, big), "object")
	check(objects.Delete(ctx, "big"))
	check(js.DeleteStream(ctx, "S"))
}

// restarts runs rounds of publishing, consuming and watching, until a message on "stop".
func restarts(url string) { workUntilStopped(url, 1) }

func replicatedRestarts(url string) { workUntilStopped(url, 3) }

// Runs a request over and over beside the others. The result stops it, and waits for its last reply.
func keepAsking(ask func(context.Context)) func() {
	stop := make(chan bool)
	go func() {
		for {
			ctx, cancel := context.WithTimeout(context.Background(), wait)
			ask(ctx)
			cancel()
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	return func() { stop <- true }
}

// Direct gets, new watchers, and the creation, listing and deletion of consumers.
func sideRequests(stream jetstream.Stream, kv jetstream.KeyValue) []func(context.Context) {
	return []func(context.Context){func(ctx context.Context) {
		if _, err := kv.Get(ctx, "key"); !errors.Is(err, jetstream.ErrKeyNotFound) { // a follower may be behind
			check(wrap("get", err))
		}
	}, func(ctx context.Context) {
		watch, err := kv.WatchAll(ctx)
		check(wrap("watch", err))
		insist(<-watch.Updates() != nil, "the value for a new watcher")
		check(wrap("stop watching", watch.Stop()))
	}, func(ctx context.Context) {
		_, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "brief"})
		check(wrap("create", err))
		list, count := stream.ListConsumers(ctx), 0
		for range list.Info() {
			count++
		}
		check(wrap("list", list.Err()))
		insist(count == 2, "the listed consumers")
		check(wrap("delete", stream.DeleteConsumer(ctx, "brief")))
	}}
}

func wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

func workUntilStopped(url string, replicas int) {
	const batch = 20
	ctx, cancel := context.WithTimeout(context.Background(), 30*wait)
	defer cancel()
	nc := connect(url, nats.NoReconnect(),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { check(err) }))
	stop := make(chan *nats.Msg, 1)
	_, err := nc.ChanSubscribe("stop", stop)
	check(err)
	js, err := jetstream.New(nc)
	check(err)
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "GO", Subjects: []string{"go"}, Replicas: replicas})
	check(err)
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "d"})
	check(err)
	messages, err := consumer.Messages()
	check(err)
	kv, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "GO", Storage: jetstream.MemoryStorage, Replicas: replicas})
	check(err)
	watch, err := kv.WatchAll(ctx)
	check(err)
	insist(<-watch.Updates() == nil, "an empty bucket")
	for round, seq := uint64(1), uint64(0); len(stop) == 0; round++ {
		var acks [batch]jetstream.PubAckFuture
		for i := range acks {
			acks[i], err = js.PublishAsync("go", []byte(fmt.Sprint(seq+uint64(i)+1)), jetstream.WithRetryAttempts(0))
			check(err)
		}
		for _, future := range acks {
			seq++
			select {
			case ack := <-future.Ok():
				insist(ack.Sequence == seq, "the sequence number of a publish")
			case err := <-future.Err():
				check(err)
			}
			m, err := messages.Next()
			check(err)
			insist(string(m.Data()) == fmt.Sprint(seq), "a message lost or doubled")
			check(m.Ack())
		}
		_, err = kv.Update(ctx, "key", []byte("value"), round-1)
		check(err)
		insist((<-watch.Updates()).Revision() == round, "an update lost or doubled")
		if replicas > 1 && round == 1 {
			for _, ask := range sideRequests(stream, kv) {
				defer keepAsking(ask)()
			}
		}
		fmt.Println("ROUND", round)
	}
	info, err := consumer.Info(ctx)
	check(err)
	insist(info.NumPending == 0 && info.NumAckPending == 0, "messages left over")
}

type unixDialer string

func (path unixDialer) Dial(_, _ string) (net.Conn, error) { return net.Dial("unix", string(path)) }

// The server's Unix-domain socket logs this client in as the user app.
func unix(path string) {
	nc := connect("127.0.0.1", nats.SetCustomDialer(unixDialer(path)))
	m, err := nc.Request("$SYS.REQ.USER.INFO", nil, wait)
	check(err)
	insist(bytes.Contains(m.Data, []byte(`"user":"app"`)), string(m.Data))
}

func main() {
	scenarios := map[string]func(string){"publish": publish, "request": request, "queue": queue,
		"headers": headers, "drain": drain, "reconnect": reconnect, "jetstream": streams,
		"restarts": restarts, "replicated": replicatedRestarts, "unix": unix}
	scenarios[os.Args[2]](os.Args[1])
	fmt.Println("DONE")
}
