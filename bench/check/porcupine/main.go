// Reads a JSON list of histories, and prints for each Porcupine's verdict and the milliseconds that it took.
// The argument is the time limit for one history; 0s for none.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	Op, Outcome string
	Key         int
	// Values are text, and null is empty. The elements of a set or queue are joined; each ends in a semicolon.
	Value, To, Result string
	Start, End        int64
}

// The state and the result after an operation.
func apply(state string, op *operation) (string, string) {
	swap := func(from, to string) (string, string) {
		if state == from {
			return to, "true"
		}
		return state, "false"
	}
	switch op.Op {
	case "read":
		return state, state
	case "write", "delete":
		return op.Value, ""
	case "append", "enqueue":
		return state + op.Value, ""
	case "dequeue":
		cut := strings.Index(state, ";") + 1
		return state[cut:], state[:cut]
	case "drain":
		return "", state
	case "cas":
		return swap(op.Value, op.To)
	case "acquire":
		return swap("", op.Value)
	case "release":
		return swap(op.Value, "")
	}
	elements := strings.SplitAfter(state, ";")
	elements = elements[:len(elements)-1]
	at, has := slices.BinarySearch(elements, op.Value)
	switch {
	case op.Op == "contains":
		return state, fmt.Sprint(has)
	case op.Op == "add" && !has:
		elements = slices.Insert(elements, at, op.Value)
	case op.Op == "remove" && has:
		elements = slices.Delete(elements, at, at+1)
	}
	return strings.Join(elements, ""), ""
}

var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(*operation)
		next, result := apply(state.(string), op)
		return op.Outcome == "unknown" || result == op.Result, next
	},
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		byKey := map[int][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(*operation).Key
			byKey[key] = append(byKey[key], op)
		}
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
}

func main() {
	limit, err := time.ParseDuration(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var histories [][]*operation
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	for _, history := range histories {
		var operations []porcupine.Operation
		for _, op := range history {
			if op.Outcome == "unknown" {
				op.End = math.MaxInt64
			}
			isRead := op.Op == "read" || op.Op == "contains"
			if op.Outcome == "ok" || op.Outcome == "unknown" && !isRead {
				operations = append(operations, porcupine.Operation{Input: op, Call: op.Start, Return: op.End})
			}
		}
		began := time.Now()
		verdict := porcupine.CheckOperationsTimeout(model, operations, limit)
		fmt.Println(verdict, time.Since(began).Seconds()*1000)
	}
}
