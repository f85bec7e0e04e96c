// The state machine: the keys, and the client table that makes it safe to repeat a request.

package main

import "reflect"

// A Request is a transaction. With a Client it is executed once, however often it is sent.
type Request struct {
	Client string `json:",omitempty"`
	Number int    `json:",omitempty"`
	Steps  []Step
}

// A Step is a get, put, append or add; or a cas, which must be the first of its request.
type Step struct {
	F, Key        string
	Value, Expect any `json:",omitempty"`
}

// A Reply has the result of each step, or an error. Only after "unknown" can there be an effect.
type Reply struct {
	Results []any  `json:",omitempty"`
	Error   string `json:",omitempty"`
}

type State struct {
	Keys    map[string]any
	Clients map[string]Answered
}

// Answered is the latest request of a client.
type Answered struct {
	Number int
	Reply  Reply
}

func (s State) execute(request Request) Reply {
	if request.Client == "" {
		return s.transact(request.Steps)
	}
	if request.Number > s.Clients[request.Client].Number {
		s.Clients[request.Client] = Answered{request.Number, s.transact(request.Steps)}
	}
	return s.Clients[request.Client].Reply
}

func (s State) transact(steps []Step) Reply {
	results := make([]any, len(steps))
	for i, step := range steps {
		old := s.Keys[step.Key]
		switch step.F {
		case "get":
			results[i] = old
		case "put":
			s.Keys[step.Key] = step.Value
		case "append":
			list, _ := old.([]any)
			s.Keys[step.Key] = append(list, step.Value)
		case "add":
			sum, _ := old.(float64)
			delta, _ := step.Value.(float64)
			s.Keys[step.Key], results[i] = sum+delta, sum+delta
		case "cas":
			if old == nil {
				return Reply{Error: "not-found"}
			}
			if !reflect.DeepEqual(old, step.Expect) {
				return Reply{Error: "mismatch"}
			}
			s.Keys[step.Key] = step.Value
		}
	}
	return Reply{Results: results}
}
