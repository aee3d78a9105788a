// Checks a history of registers, given as JSON on standard input, and prints Ok, Illegal or Unknown.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// See Operation in history.ts.
type operation struct {
	Key, Kind, Value, Expected, Outcome string
	Start, End                          int64
}

func step(state, input, _ any) (bool, any) {
	op := input.(operation)
	switch {
	case op.Kind == "read":
		return state == op.Value, state
	case op.Kind == "swap" && state != op.Expected:
		return op.Outcome != "done", state
	default:
		return op.Outcome != "refused", op.Value
	}
}

func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	parts := map[string][]porcupine.Operation{}
	for _, op := range history {
		key := op.Input.(operation).Key
		parts[key] = append(parts[key], op)
	}
	return slices.Collect(maps.Values(parts))
}

func main() {
	var operations []operation
	if err := json.NewDecoder(os.Stdin).Decode(&operations); err != nil {
		log.Fatal(err)
	}
	var history []porcupine.Operation
	for _, op := range operations {
		// It may take effect at any later time. After all others, that is the same as never.
		if op.Outcome == "unknown" {
			op.End = math.MaxInt64
		}
		history = append(history, porcupine.Operation{Input: op, Call: op.Start, Return: op.End})
	}
	model := porcupine.Model{Partition: byKey, Init: func() any { return "initial" }, Step: step}
	fmt.Print(porcupine.CheckOperationsTimeout(model, history, time.Minute))
}
