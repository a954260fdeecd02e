//! Pauses in which work gathers, so that it can be done in groups.

use std::time::Duration;

/// The longest pause. It is how much later than on an idle cluster a step of a pin may begin on a busy one.
pub const MAX_DELAY: Duration = Duration::from_millis(40);

/// The pause grows only while items come at least this often.
const BUSY: Duration = Duration::from_millis(4);

/// Chooses the pause between two groups of work.
///
/// A group costs wake-ups, messages and a sync whatever its size, about as much as ten pins. So the pause grows while
/// work keeps coming. It stays short for a client that waits for the effect of each change before it makes the next.
#[derive(Debug, Clone, Copy)]
pub struct Gathering {
    shortest: Duration,
    longest: Duration,
    enough: usize,
    pause: Duration,
}

impl Gathering {
    /// Keeps the pause between `shortest` and `longest`. A group of `enough` items gains nothing by being larger.
    pub fn new(shortest: Duration, longest: Duration, enough: usize) -> Self {
        Self { shortest, longest: longest.max(shortest), enough, pause: shortest }
    }

    /// Returns the present pause.
    pub fn pause(&self) -> Duration {
        self.pause
    }

    /// Returns the pause that follows a group of so many items.
    pub fn after(&mut self, items: usize) -> Duration {
        let pause = match items {
            0 | 1 => self.shortest,
            _ if items < self.enough && self.pause <= BUSY * items as u32 => self.pause.saturating_mul(2),
            _ => self.pause / 2,
        };
        self.pause = pause.clamp(self.shortest, self.longest);
        self.pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_grows_only_while_items_come_fast_and_groups_are_small() {
        let mut gathering = Gathering::new(Duration::from_millis(5), MAX_DELAY, 100);
        let mut pauses = |groups: [usize; 4]| groups.map(|items| gathering.after(items).as_millis());
        assert_eq!(pauses([1, 2, 99, 5]), [5, 10, 20, 40]);
        assert_eq!(pauses([10, 100, 500, 500]), [40, 20, 10, 5], "large groups");
        assert_eq!(pauses([20, 20, 20, 1]), [10, 20, 40, 5], "a single item");
        gathering.pause = MAX_DELAY;
        assert_eq!([2; 3].map(|items| gathering.after(items).as_millis()), [20, 10, 5], "a waiting client");
    }
}
