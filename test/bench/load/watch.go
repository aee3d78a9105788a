package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log"
	"strconv"
	"sync"
	"time"
)

const (
	watchers        = 100
	writers         = 4
	lastNote        = "last"
	deliveryTimeout = 30 * time.Second
)

// watch counts each delivered event as an operation, timed from the start of its write.
func watch(c *client, m *meter) {
	collection := fill(c, 1)
	var streaming, finished sync.WaitGroup
	var received [watchers]int
	streaming.Add(watchers)
	for i := range watchers {
		finished.Go(func() {
			stream := c.open("GET", collection+"?resourceVersion=0&watch=true", "", nil, 0)
			defer stream.Close()
			received[i] = countEvents(stream, m, streaming.Done)
		})
	}
	waitForEvent(&streaming, "initial")
	written := m.repeat(writers, func(_, n int) {
		c.send("POST", collection, jsonType, configMap(n, fmt.Sprint(time.Now().UnixMicro())))
	})
	c.send("POST", collection, jsonType, configMap(written+1, lastNote))
	waitForEvent(&finished, "last")
	for i, count := range received {
		if count != written {
			log.Fatalf("watcher %d received %d events for %d writes", i, count, written)
		}
	}
}

func waitForEvent(watchers *sync.WaitGroup, which string) {
	timeout := time.AfterFunc(deliveryTimeout, func() { log.Fatalf("a watcher did not receive the %s event", which) })
	defer timeout.Stop()
	watchers.Wait()
}

// countEvents reads up to the last event. The initial object has an empty note, and the others the time of their write.
func countEvents(stream io.Reader, m *meter, onInitial func()) (count int) {
	events := bufio.NewScanner(stream)
	events.Buffer(make([]byte, bufio.MaxScanTokenSize), 0)
	var previous int64
	for events.Scan() {
		switch note, found := stringField(events.Bytes(), `note":"`); {
		case !found: // Somebody else's ConfigMap.
		case note == "":
			onInitial()
		case note == lastNote:
			return count
		default:
			text, _ := stringField(events.Bytes(), `resourceVersion":"`)
			version := must(strconv.ParseInt(text, 10, 64))
			if version <= previous {
				log.Fatalf("event at version %d after version %d", version, previous)
			}
			previous = version
			m.record(time.UnixMicro(must(strconv.ParseInt(note, 10, 64))))
			count++
		}
	}
	log.Fatalf("a watch ended after %d events (read error: %v)", count, events.Err())
	return count
}

// stringField avoids parsing JSON, which would cost more than serving the event does.
func stringField(event []byte, prefix string) (string, bool) {
	_, rest, found := bytes.Cut(event, []byte(prefix))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(value), found
}
