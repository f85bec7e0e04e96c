//! `races locked|unlocked` increments a counter in two steps, and prints "race" if it loses an update.
use std::sync::{Mutex, RwLock};
use std::{env, thread, time::Duration};

const WORKERS: u64 = 3;
const ROUNDS: u64 = 100;

fn main() {
    let is_locked = env::args().any(|word| word == "locked");
    let (guard, count) = (&Mutex::new(()), &RwLock::new(0));
    thread::scope(|scope| {
        for worker in 0..WORKERS {
            scope.spawn(move || {
                for round in 0..ROUNDS {
                    let pause = (round * ROUNDS + worker + 1).pow(3) * 7919 % 20011;
                    thread::sleep(Duration::from_micros(pause));
                    let _held = is_locked.then(|| guard.lock());
                    let before = *count.read().unwrap();
                    *count.write().unwrap() = before + 1;
                }
            });
        }
    });
    let is_right = *count.read().unwrap() == WORKERS * ROUNDS;
    println!("{}", if is_right { "done" } else { "race" });
}
