// `races locked|unlocked` increments a counter in two steps, and prints "race" if it loses an update.
package main

import (
	"math/rand"
	"os"
	"sync"
	"time"
)

const workers, rounds = 3, 100

func main() {
	var guard, mutex sync.Mutex
	var group sync.WaitGroup
	count := 0
	increment := func() {
		if os.Args[1] == "locked" {
			guard.Lock()
			defer guard.Unlock()
		}
		mutex.Lock()
		before := count
		mutex.Unlock()
		mutex.Lock()
		count = before + 1
		mutex.Unlock()
	}
	for worker := 0; worker < workers; worker++ {
		group.Add(1)
		go func() {
			defer group.Done()
			for round := 0; round < rounds; round++ {
				time.Sleep(time.Duration(rand.Intn(20000)) * time.Microsecond)
				increment()
			}
		}()
	}
	group.Wait()
	if count == workers*rounds {
		println("done")
	} else {
		println("race")
	}
}
