// Checks a history with Porcupine, as its users would. benchmarks/beside.py builds and starts it.
//
//	porcupine MODEL FILE
//
// The file has one JSON record per line: an event, or a whole operation with its call and return.
// The exit code is 0 if the history is linearizable, 1 if it is not, and 3 without a verdict.
package main

import (
	"bufio"
	"encoding/json"
	"hash/maphash"
	"math"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	limit = 60 * time.Second
	null  = math.MinInt
	never = math.MaxInt64
)

type record struct {
	Type, F, Op, Key string
	Process          int
	Value            json.RawMessage
	Call             int64
	Return           *int64
}

// A value has the one field that its model uses.
type value struct {
	number  int
	text    string
	numbers []int
}

type input struct {
	f, key string
	value
}

// The output of an operation whose outcome is unknown is nil.
type output = value

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func parse(raw json.RawMessage) (parsed value) {
	var err error
	switch raw[0] {
	case 'n':
		parsed.number = null
	case '"':
		err = json.Unmarshal(raw, &parsed.text)
	case '[':
		err = json.Unmarshal(raw, &parsed.numbers)
	default:
		parsed.number, err = strconv.Atoi(string(raw))
	}
	must(err)
	return parsed
}

func isRead(f string) bool { return f == "read" || f == "get" }

func read(path string) (operations []porcupine.Operation) {
	file, err := os.Open(path)
	must(err)
	defer file.Close()
	running := map[int]porcupine.Operation{}
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<24)
	for at := int64(0); lines.Scan(); at++ {
		var r record
		must(json.Unmarshal(lines.Bytes(), &r))
		switch operation := running[r.Process]; r.Type {
		case "":
			in := input{r.Op, r.Key, parse(r.Value)}
			if r.Return != nil {
				operations = append(operations, porcupine.Operation{Input: in, Output: in.value, Call: r.Call, Return: *r.Return})
			} else if !isRead(r.Op) {
				operations = append(operations, porcupine.Operation{Input: in, Call: r.Call, Return: never})
			}
		case "invoke":
			running[r.Process] = porcupine.Operation{Input: input{r.F, r.Key, parse(r.Value)}, Call: at, Return: never}
		case "ok":
			operation.Output, operation.Return = parse(r.Value), at
			operations = append(operations, operation)
		case "info":
			if !isRead(r.F) {
				operations = append(operations, operation)
			}
		}
	}
	return operations
}

func byKey(operations []porcupine.Operation) (keys [][]porcupine.Operation) {
	places := map[string]int{}
	for _, operation := range operations {
		key := operation.Input.(input).key
		if _, isKnown := places[key]; !isKnown {
			places[key] = len(keys)
			keys = append(keys, nil)
		}
		keys[places[key]] = append(keys[places[key]], operation)
	}
	return keys
}

var seed = maphash.MakeSeed()

func scalar[T comparable](initial T, step func(T, input, any) (bool, T)) porcupine.Model {
	return porcupine.Model{
		Partition: byKey,
		Init:      func() any { return initial },
		Step:      func(state, in, out any) (bool, any) { return step(state.(T), in.(input), out) },
		Hash:      func(state any) uint64 { return maphash.Comparable(seed, state.(T)) },
	}
}

func list(step func([]int, input, any) (bool, []int)) porcupine.Model {
	return porcupine.Model{
		Partition: byKey,
		Init:      func() any { return []int{} },
		Step:      func(state, in, out any) (bool, any) { return step(state.([]int), in.(input), out) },
		Equal:     func(a, b any) bool { return slices.Equal(a.([]int), b.([]int)) },
		Hash: func(state any) (hash uint64) {
			for _, element := range state.([]int) {
				hash = hash*1099511628211 + uint64(element)
			}
			return hash
		},
	}
}

var models = map[string]porcupine.Model{
	"cas-register": scalar(null, func(now int, in input, out any) (bool, int) {
		switch in.f {
		case "read":
			return out.(output).number == now, now
		case "write":
			return true, in.number
		}
		if now == in.numbers[0] {
			return true, in.numbers[1]
		}
		return out == nil, now
	}),
	"kv": scalar("", func(now string, in input, out any) (bool, string) {
		switch in.f {
		case "get":
			return out.(output).text == now, now
		case "put":
			return true, in.text
		}
		return true, now + in.text
	}),
	"counter": scalar(0, func(now int, in input, out any) (bool, int) {
		if in.f == "read" {
			return out.(output).number == now, now
		}
		return true, now + in.number
	}),
	"mutex": scalar(false, func(isHeld bool, in input, out any) (bool, bool) {
		acquires := in.f == "acquire"
		return isHeld != acquires || out == nil, acquires
	}),
	"set": list(func(now []int, in input, out any) (bool, []int) {
		if in.f == "read" { // the elements are listed in ascending order
			return slices.Equal(out.(output).numbers, now), now
		}
		place, _ := slices.BinarySearch(now, in.number)
		return true, slices.Concat(now[:place], []int{in.number}, now[place:])
	}),
	"append": list(func(now []int, in input, out any) (bool, []int) {
		if in.f == "read" {
			return slices.Equal(out.(output).numbers, now), now
		}
		return true, append(slices.Clip(now), in.number)
	}),
	"fifo-queue": list(func(now []int, in input, out any) (bool, []int) {
		if in.f == "enqueue" {
			return true, append(slices.Clip(now), in.number)
		}
		if len(now) == 0 {
			return out == nil || out.(output).number == null, now
		}
		return out == nil || out.(output).number == now[0], now[1:]
	}),
}

func main() {
	verdict := porcupine.CheckOperationsTimeout(models[os.Args[1]], read(os.Args[2]), limit)
	os.Exit(map[porcupine.CheckResult]int{porcupine.Illegal: 1, porcupine.Unknown: 3}[verdict])
}
