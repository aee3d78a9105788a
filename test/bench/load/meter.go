package main

import (
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Linux reports CPU time in hundredths of a second.
const clockTick = 10 * time.Millisecond

// meter collects the latencies of a run and the server's CPU time.
type meter struct {
	duration   time.Duration
	pids       []string
	started    time.Time
	cpuAtStart []time.Duration
	lock       sync.Mutex
	latencies  []time.Duration
}

// repeat starts the clock and calls operation from each client until the time is up.
// Calls are numbered from 1 across all clients; it returns their count.
func (m *meter) repeat(clients int, operation func(client, n int)) int {
	m.cpuAtStart, m.started = m.cpuTimes(), time.Now()
	var calls atomic.Int64
	inParallel(clients, func(client int) {
		for time.Since(m.started) < m.duration {
			operation(client, int(calls.Add(1)))
		}
	})
	return int(calls.Load())
}

// measure is repeat, with each call counted as one operation.
func (m *meter) measure(clients int, operation func(client, n int)) {
	m.repeat(clients, func(client, n int) {
		defer m.record(time.Now())
		operation(client, n)
	})
}

func (m *meter) record(began time.Time) {
	latency := time.Since(began)
	m.lock.Lock()
	defer m.lock.Unlock()
	m.latencies = append(m.latencies, latency)
}

func (m *meter) figures() map[string]float64 {
	elapsed, cpu, count := time.Since(m.started), m.cpuTimes(), len(m.latencies)
	if count == 0 {
		log.Fatal("no operation completed")
	}
	slices.Sort(m.latencies)
	figures := map[string]float64{
		"perSecond": float64(count) / elapsed.Seconds(),
		"p50ms":     m.latencies[count/2].Seconds() * 1000,
		"p99ms":     m.latencies[count*99/100].Seconds() * 1000,
		"errors":    0, // The first error ends the run.
	}
	for i, pid := range m.pids {
		micros := float64((cpu[i] - m.cpuAtStart[i]).Microseconds()) / float64(count)
		figures["cpuMicros"] += micros
		figures["cpuMicrosOf"+pid] = micros
	}
	return figures
}

func (m *meter) cpuTimes() []time.Duration {
	times := make([]time.Duration, len(m.pids))
	for i, pid := range m.pids {
		_, afterName, _ := strings.Cut(string(must(os.ReadFile("/proc/"+pid+"/stat"))), ") ")
		userAndSystem := strings.Fields(afterName)[11:13]
		for _, ticks := range userAndSystem {
			times[i] += time.Duration(must(strconv.Atoi(ticks))) * clockTick
		}
	}
	return times
}

func inParallel(count int, work func(i int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { work(i) })
	}
	group.Wait()
}
