// Reads a JSON list of histories of agreement (see history.ts), and prints Porcupine's verdict on each.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"math"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

type key struct {
	Value, Holder string
	Locks         int
}

type session struct{ Deletes, Delays bool }

type step struct {
	Verb, Key, Value, Session, Version string
	IsDelayed                          bool
}

type call struct {
	Op, Outcome string
	Result      *string // Nil if the answer was lost.
	Start, End  float64
	Value       struct {
		session
		ID      string
		Steps   []step
		Group   int
		Keys    map[string]key
		Delayed []string
	}
}

type server struct {
	group    int
	keys     map[string]key
	sessions map[string]session
	delayed  map[string]bool
}

// The group after the end of the history, where calls of unknown outcome go if they never took effect.
const ended = -1

func (s server) equals(t server) bool {
	return s.group == t.group && maps.Equal(s.keys, t.keys) && maps.Equal(s.sessions, t.sessions) && maps.Equal(s.delayed, t.delayed)
}

func (s server) refusal(op step) string {
	old, exists := s.keys[op.Key]
	_, isAlive := s.sessions[op.Session]
	version := ""
	if exists {
		version = fmt.Sprintf("%d %s %s", s.group, old.Value, old.Holder)
	}
	switch verb := op.Verb; {
	case !exists && (verb == "get" || verb == "check-index" || verb == "check-session"):
		return "missing"
	case exists && verb == "check-not-exists":
		return "exists"
	case version != op.Version && (verb == "cas" || verb == "check-index" || verb == "delete-cas" && exists):
		return "stale"
	case old.Holder != op.Session && (verb == "unlock" || verb == "check-session"):
		return "notHolder"
	case verb == "lock" && s.delayed[op.Key] && op.IsDelayed:
		return "delayed"
	case verb == "lock" && !isAlive:
		return "noSession"
	case verb == "lock" && old.Holder != "" && old.Holder != op.Session:
		return "held"
	}
	return ""
}

func (s server) perform(op step) (answer string) {
	names := []string{op.Key}
	if strings.HasSuffix(op.Verb, "-tree") {
		names = nil
		for name := range s.keys {
			if strings.HasPrefix(name, op.Key) {
				names = append(names, name)
			}
		}
		sort.Strings(names)
	}
	for _, name := range names {
		k, shown := s.keys[name], ""
		switch op.Verb {
		case "check-not-exists":
			continue
		case "delete", "delete-cas", "delete-tree":
			delete(s.keys, name)
			continue
		case "get", "get-or-empty", "get-tree":
			shown = k.Value
		case "set", "cas", "lock", "unlock":
			k.Value = op.Value
			if op.Verb == "unlock" {
				k.Holder = ""
			} else if op.Verb == "lock" && k.Holder == "" {
				k.Holder, k.Locks = op.Session, k.Locks+1
				delete(s.delayed, name)
			}
			s.keys[name] = k
		}
		answer += fmt.Sprintf("%s=%s,%s,%d;", name, shown, k.Holder, k.Locks)
	}
	return answer
}

func apply(before server, c *call) (s server, result string) {
	in := c.Value
	s = server{before.group, maps.Clone(before.keys), maps.Clone(before.sessions), maps.Clone(before.delayed)}
	own, isAlive := s.sessions[in.ID]
	if isAlive || c.Op == "create" {
		result = in.ID
	}
	switch c.Op {
	case "found":
		s = server{in.Group, in.Keys, map[string]session{}, map[string]bool{}}
		for _, name := range in.Delayed {
			s.delayed[name] = true
		}
	case "create":
		s.sessions[in.ID] = in.session
	case "destroy":
		delete(s.sessions, in.ID)
		for name, k := range before.keys {
			if k.Holder != in.ID {
				continue
			}
			s.keys[name] = key{k.Value, "", k.Locks}
			if own.Deletes {
				delete(s.keys, name)
			}
			if own.Delays {
				s.delayed[name] = true
			}
		}
	case "txn":
		failed := ""
		for at, op := range in.Steps {
			if reason := s.refusal(op); reason != "" {
				failed += fmt.Sprintf("%d!%s;", at, reason)
			} else {
				result += s.perform(op)
			}
		}
		if failed != "" {
			return before, failed
		}
	}
	return s, result
}

var model = porcupine.Model{
	Init:  func() any { return server{0, map[string]key{}, map[string]session{}, map[string]bool{}} },
	Equal: func(a, b any) bool { return a.(server).equals(b.(server)) },
	Step: func(state, input, _ any) (bool, any) {
		before, c := state.(server), input.(*call)
		if c.Op == "end" || before.group == ended {
			return true, server{group: ended}
		}
		after, result := apply(before, c)
		if c.Outcome == "unknown" {
			// To have no effect here is the same as to come after the end, and would only multiply the orders.
			return !after.equals(before), after
		}
		return c.Result == nil || result == *c.Result, after
	},
}

func main() {
	var histories [][]*call
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	for _, history := range histories {
		operations := []porcupine.Operation{{Input: &call{Op: "end"}, Call: math.MaxInt64 - 2, Return: math.MaxInt64 - 1}}
		for _, c := range history {
			end := int64(c.End * 1e6)
			if c.Outcome == "unknown" {
				end = math.MaxInt64
			}
			operations = append(operations, porcupine.Operation{Input: c, Call: int64(c.Start * 1e6), Return: end})
		}
		fmt.Println(porcupine.CheckOperationsTimeout(model, operations, 10*time.Second))
	}
}
