//! The executor: runs the tasks of all simulated hosts.

use super::chance::Chance;
use crate::Spawned;
use cluster_core::UnixMillis;
use parking_lot::Mutex;
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};
use tokio::{sync::oneshot, time::Instant};

/// The wall clock's time when a simulation begins.
const BEGIN: UnixMillis = UnixMillis(1_700_000_000_000);

/// Maximum number of polls without virtual time advancing. Exceeding it indicates a livelock, so the simulation panics.
const MAX_POLLS: u64 = 1_000_000;

/// A simulated host, from its start until it is killed. A restart makes a new `Host`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Host(u64);

impl Host {
    /// A pseudo-host for tasks that belong to no simulated host, such as the `main` future passed to [`run`]. It is
    /// never paused or killed, and its clock is accurate.
    pub const WORLD: Self = Self(0);
}

/// How a host's clocks differ from those of [`Host::WORLD`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HostClock {
    /// How far the wall clock is ahead, in milliseconds.
    pub ahead: i64,
    /// Clock drift: the extra milliseconds that a one-second timer takes. Negative for a fast clock.
    pub slow: i32,
}

struct HostState {
    clock: HostClock,
    /// When the clock was last set: the virtual time, and the elapsed time on the host's own clock.
    since: (Instant, Duration),
    /// Maximum latency of a disk access in milliseconds, apart from occasional outliers.
    disk: u64,
    is_paused: bool,
}

type TaskFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A task's future. It is taken out, leaving `None`, while it is being polled.
struct Task(Option<TaskFuture>);

type Key = (Host, u64);

#[derive(Default)]
struct Ready {
    keys: BTreeSet<Key>,
    root: Option<Waker>,
}

/// The queue of runnable tasks. It needs a mutex because wakers can be called from any thread, even after the
/// simulation has ended.
#[derive(Default)]
struct Queue(Mutex<Ready>);

impl Queue {
    fn push(&self, key: Key) {
        let root = {
            let mut ready = self.0.lock();
            ready.keys.insert(key);
            ready.root.take()
        };
        if let Some(root) = root {
            root.wake();
        }
    }
}

struct TaskWaker {
    key: Key,
    queue: Arc<Queue>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.queue.push(self.key);
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.queue.push(self.key);
    }
}

/// Only one thread runs at a time, so its mutexes are never contended.
pub(super) struct Simulation {
    began: Instant,
    queue: Arc<Queue>,
    chance: Mutex<Chance>,
    tasks: Mutex<BTreeMap<Key, Task>>,
    hosts: Mutex<BTreeMap<Host, HostState>>,
    next: Mutex<u64>,
    current: Mutex<Host>,
}

thread_local! {
    static CURRENT: RefCell<Option<Arc<Simulation>>> = const { RefCell::new(None) };
}

fn current() -> Option<Arc<Simulation>> {
    CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
}

/// Returns the simulation running on this thread. Panics if there is none.
#[allow(clippy::panic)]
#[track_caller]
pub(super) fn simulation_here() -> Arc<Simulation> {
    current().unwrap_or_else(|| panic!("there is no simulation on this thread"))
}

/// Makes this thread act for `simulation`.
pub(super) fn enter(simulation: Arc<Simulation>) {
    CURRENT.set(Some(simulation));
}

/// Ends this thread's simulation when dropped, also after a panic.
struct EndGuard;

impl Drop for EndGuard {
    fn drop(&mut self) {
        let simulation = CURRENT.with(|current| current.borrow().clone());
        if let Some(simulation) = simulation {
            // Drop the tasks first: their destructors may use the simulation.
            let tasks = std::mem::take(&mut *simulation.tasks.lock());
            drop(tasks);
        }
        let taken = CURRENT.with(|current| current.borrow_mut().take());
        drop(taken);
    }
}

impl Simulation {
    fn next(&self) -> u64 {
        let mut next = self.next.lock();
        *next += 1;
        *next - 1
    }

    fn current_host(&self) -> Host {
        *self.current.lock()
    }

    /// Returns the host that was current before.
    fn switch_to(&self, host: Host) -> Host {
        std::mem::replace(&mut *self.current.lock(), host)
    }

    fn spawn(&self, host: Host, future: TaskFuture) {
        let key = (host, self.next());
        self.tasks.lock().insert(key, Task(Some(future)));
        self.queue.push(key);
    }

    /// Picks a random task among those that are ready and whose host is not paused.
    fn pick(&self) -> Option<Key> {
        let hosts = self.hosts.lock();
        let mut ready = self.queue.0.lock();
        let can_go_on = |key: &&Key| hosts.get(&key.0).is_none_or(|host| !host.is_paused);
        let count = ready.keys.iter().filter(can_go_on).count();
        let number = self.chance.lock().below(count as u64) as usize;
        let key = ready.keys.iter().filter(can_go_on).nth(number).copied()?;
        ready.keys.remove(&key);
        Some(key)
    }

    fn poll(&self, key: Key) {
        let future = self.tasks.lock().get_mut(&key).and_then(|task| task.0.take());
        let Some(mut future) = future else { return };
        let waker = Waker::from(Arc::new(TaskWaker { key, queue: self.queue.clone() }));
        let before = self.switch_to(key.0);
        let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
        let is_over = match self.tasks.lock().get_mut(&key) {
            Some(task) if polled.is_pending() => {
                task.0 = Some(future);
                None
            }
            _ => Some(future),
        };
        // Drop the future only now that `tasks` is no longer locked: its destructors may spawn and wake tasks.
        if is_over.is_some() {
            self.tasks.lock().remove(&key);
        }
        drop(is_over);
        self.switch_to(before);
    }
}

/// Runs `main` as a task of [`Host::WORLD`], and all tasks that it spawns, until `main` ends. The same seed gives the
/// same sequence of events. If all tasks wait and no timer is set, this never returns.
///
/// # Errors
/// When the Tokio runtime for the timers cannot be created.
///
/// # Panics
/// When a task panics, and when tasks keep waking each other while time stands still.
pub fn run<F>(seed: u64, main: F) -> std::io::Result<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
    let output = runtime.block_on(tokio::task::unconstrained(async {
        let simulation = Arc::new(Simulation {
            began: Instant::now(),
            queue: Arc::default(),
            chance: Mutex::new(Chance::new(seed)),
            tasks: Mutex::default(),
            hosts: Mutex::default(),
            next: Mutex::new(1),
            current: Mutex::new(Host::WORLD),
        });
        enter(simulation.clone());
        let end_guard = EndGuard;
        let (reply, mut answer) = oneshot::channel();
        simulation.spawn(
            Host::WORLD,
            Box::pin(async move {
                // The send fails only if a panic has ended the simulation.
                let _ = reply.send(main.await);
            }),
        );
        let mut polls = (Instant::now(), 0);
        let output = std::future::poll_fn(|context| {
            loop {
                if let Ok(output) = answer.try_recv() {
                    return Poll::Ready(output);
                }
                let Some(key) = simulation.pick() else {
                    simulation.queue.0.lock().root = Some(context.waker().clone());
                    return Poll::Pending;
                };
                if polls.0 != Instant::now() {
                    polls = (Instant::now(), 0);
                }
                polls.1 += 1;
                assert!(polls.1 < MAX_POLLS, "tasks keep waking each other while time stands still");
                simulation.poll(key);
            }
        })
        .await;
        drop(end_guard);
        output
    }));
    Ok(output)
}

/// Returns whether a simulation runs on this thread.
pub(crate) fn is_running() -> bool {
    current().is_some()
}

/// Creates a host. `disk` is its maximum disk latency in milliseconds, apart from occasional outliers.
pub fn host(clock: HostClock, disk: u64) -> Host {
    let simulation = simulation_here();
    let host = Host(simulation.next());
    simulation.hosts.lock().insert(
        host,
        HostState { clock, since: (Instant::now(), simulation.began.elapsed()), disk, is_paused: false },
    );
    host
}

/// Drops all tasks of a host at once.
pub fn kill(host: Host) {
    let simulation = simulation_here();
    let gone: Vec<Task> = {
        let mut tasks = simulation.tasks.lock();
        let keys: Vec<Key> = tasks.range((host, 0)..=(host, u64::MAX)).map(|(key, _)| *key).collect();
        keys.iter().filter_map(|key| tasks.remove(key)).collect()
    };
    let before = simulation.switch_to(host);
    drop(gone);
    simulation.switch_to(before);
    simulation.hosts.lock().remove(&host);
    simulation.queue.0.lock().keys.retain(|key| key.0 != host);
}

/// Suspends a host's tasks until [`resume`] is called. Other hosts keep running.
pub fn pause(host: Host) {
    if let Some(host) = simulation_here().hosts.lock().get_mut(&host) {
        host.is_paused = true;
    }
}

/// Lets a paused host continue.
pub fn resume(host: Host) {
    let simulation = simulation_here();
    if let Some(host) = simulation.hosts.lock().get_mut(&host) {
        host.is_paused = false;
    }
    let root = simulation.queue.0.lock().root.take();
    if let Some(root) = root {
        root.wake();
    }
}

/// Sets the clocks of a host.
pub fn set_clock(host: Host, clock: HostClock) {
    if let Some(host) = simulation_here().hosts.lock().get_mut(&host) {
        host.since = (Instant::now(), host.elapsed());
        host.clock = clock;
    }
}

/// Spawns a task on a host. If the host is killed first, the handle returns an error.
pub fn spawn_on<F>(host: Host, future: F) -> Spawned<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let simulation = simulation_here();
    let (reply, answer) = oneshot::channel();
    if host == Host::WORLD || simulation.hosts.lock().contains_key(&host) {
        simulation.spawn(
            host,
            Box::pin(async move {
                // Ignore the send error: the caller may have dropped the task's handle.
                let _ = reply.send(future.await);
            }),
        );
    }
    Spawned::simulated(answer)
}

/// Spawns a task on the current task's host.
pub(crate) fn spawn<F>(future: F) -> Spawned<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    spawn_on(simulation_here().current_host(), future)
}

/// Returns a random latency for the next disk access.
pub(crate) fn delay() -> Duration {
    let simulation = simulation_here();
    let disk = simulation.hosts.lock().get(&simulation.current_host()).map_or(0, |host| host.disk);
    let mut chance = simulation.chance.lock();
    let longest = match chance.below(32) {
        // Simulate latency spikes: one disk access in 32 may take up to eight times as long.
        0 => disk * 8,
        1..16 => disk,
        _ => 0,
    };
    Duration::from_millis(chance.below(longest + 1))
}

/// Draws random bytes; `None` outside of a simulation.
pub fn chance_bytes<const LEN: usize>() -> Option<[u8; LEN]> {
    let simulation = current()?;
    let mut chance = simulation.chance.lock();
    Some(std::array::from_fn(|_| chance.any() as u8))
}

/// Reads the state of the current task's host; `None` for [`Host::WORLD`].
fn of_host<T>(simulation: &Simulation, read: impl FnOnce(&HostState) -> T) -> Option<T> {
    simulation.hosts.lock().get(&simulation.current_host()).map(read)
}

/// Reads the wall clock of the current task's host; `None` outside of a simulation.
pub(crate) fn wall_now() -> Option<UnixMillis> {
    let simulation = current()?;
    let now = BEGIN.plus(simulation.began.elapsed());
    let ahead = of_host(&simulation, |host| host.clock.ahead).unwrap_or_default();
    Some(UnixMillis(now.0.saturating_add_signed(ahead)))
}

/// Reads the steady clock of the current task's host; `None` outside of a simulation.
pub(crate) fn steady_now() -> Option<UnixMillis> {
    Some(BEGIN.plus(host_elapsed()?))
}

/// Returns the time since the simulation began, as measured by the current host's possibly drifting clock; `None`
/// outside a simulation.
pub fn host_elapsed() -> Option<Duration> {
    let simulation = current()?;
    Some(of_host(&simulation, HostState::elapsed).unwrap_or_else(|| simulation.began.elapsed()))
}

/// Returns the virtual instant at which [`host_elapsed`] will return `elapsed` on the current host; `None` outside a
/// simulation.
pub fn host_instant(elapsed: Duration) -> Option<Instant> {
    let simulation = current()?;
    let at = of_host(&simulation, |host| {
        let (since, then) = host.since;
        // Rounded up: a timer that fires before the host's clock shows its deadline is set again, forever.
        since + (elapsed.saturating_sub(then) * host.rate() + Duration::from_nanos(999)) / 1000
    });
    Some(at.unwrap_or(simulation.began + elapsed))
}

impl HostState {
    fn elapsed(&self) -> Duration {
        let (since, then) = self.since;
        then + since.elapsed() * 1000 / self.rate()
    }

    /// How many milliseconds of virtual time pass while the host's own clock counts one second.
    fn rate(&self) -> u32 {
        1000_u32.saturating_add_signed(self.clock.slow).max(1)
    }
}
