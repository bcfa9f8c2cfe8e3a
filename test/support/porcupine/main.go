// Reads a JSON list of histories of one register each, and prints for each whether it is linearizable.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	// "write" and "read" Value; "claim" sets Value only if the register is empty.
	Kind  string
	Value string
	// Whether a claim succeeded.
	Won     bool
	StartUs int64
	// Null if the outcome is unknown: the operation may take effect at any later time, or never.
	EndUs *int64
}

var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		switch {
		case op.Kind == "read":
			return op.Value == state, state
		case op.Kind == "write":
			return true, op.Value
		case state == "":
			return op.Won || op.EndUs == nil, op.Value
		default:
			return !op.Won, state
		}
	},
}

func main() {
	var histories [][]operation
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	for _, history := range histories {
		operations := make([]porcupine.Operation, len(history))
		for i, op := range history {
			operations[i] = porcupine.Operation{Input: op, Call: op.StartUs, Return: math.MaxInt64}
			if op.EndUs != nil {
				operations[i].Return = *op.EndUs
			}
		}
		fmt.Println(porcupine.CheckOperations(register, operations))
	}
}
