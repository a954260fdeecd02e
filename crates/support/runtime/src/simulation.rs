//! Simulates hosts in virtual time: production code runs as tasks on one thread, in an order that a seed decides.
//!
//! Inside [`run`], the functions [`spawn`](crate::spawn()) and [`blocking`](crate::blocking),
//! [`WorkerThread`](crate::WorkerThread) and the clocks act for the simulated host whose task is being polled. Outside,
//! they work as usual. The next task is picked at random among those that are ready. So every order that real threads
//! could produce may occur, and the same seed repeats it. Virtual time stands still while a task is ready, and jumps to
//! the next timer when none is.

mod chance;
mod executor;
pub(crate) mod lockstep;
mod paced;

pub use executor::{
    Host, HostClock, chance_bytes, host, host_elapsed, host_instant, kill, pause, resume, run, set_clock,
    spawn_on,
};

pub(crate) use executor::{delay, is_running, spawn, steady_now, wall_now};
pub(crate) use paced::paced;
