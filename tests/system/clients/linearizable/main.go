// Checks with Porcupine that a history is that of registers with revisions.
// It reads a JSON array of operations, and exits with 1 if no order explains them.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type register struct {
	Revision uint64
	Value    string
}

type operation struct {
	Key        string
	Kind       string // read, write or conflict
	Expected   uint64 // the revision that a write replaces
	Begin, End int64
	register   // what was read or written
}

var model = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, input, _ any) (bool, any) {
		held, op := state.(register), input.(operation)
		switch op.Kind {
		case "read":
			return op.register == held, held
		case "write":
			return op.Expected == held.Revision && op.Revision > held.Revision, op.register
		case "conflict":
			return op.Expected != held.Revision, held
		}
		return false, held
	},
}

// explain prints the operations around the end of the longest valid order.
func explain(history []porcupine.Operation, info porcupine.LinearizationInfo) {
	end := 0
	for _, order := range info.PartialLinearizations()[0] {
		end = max(end, len(order))
	}
	for _, op := range history[max(0, end-8):min(len(history), end+8)] {
		fmt.Printf("%+v\n", op.Input)
	}
}

func main() {
	var operations []operation
	if err := json.NewDecoder(os.Stdin).Decode(&operations); err != nil {
		log.Fatal(err)
	}
	byKey := map[string][]porcupine.Operation{}
	for _, op := range operations {
		byKey[op.Key] = append(byKey[op.Key], porcupine.Operation{Input: op, Call: op.Begin, Return: op.End})
	}
	for key, history := range byKey {
		if result, info := porcupine.CheckOperationsVerbose(model, history, time.Minute); result != porcupine.Ok {
			fmt.Printf("%s: %s\n", key, result)
			explain(history, info)
			os.Exit(1)
		}
	}
}
