//! The figures that the benchmark reports, their targets ("bars"), and the recorded samples.

use super::statistics::median;
use super::suite::Side;
use super::sync_probe::SyncProbes;
use std::collections::BTreeMap;

/// Synced appends per second on the reference machine, for which the targets were set.
pub(crate) const BAR_SYNC_RATE: f64 = 5_032.0;

/// The target value of a benchmark figure.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Bar {
    /// A lower bound.
    AtLeast(f64),
    /// A lower bound for a disk that syncs at [`BAR_SYNC_RATE`]. It is scaled to the measured sync rate.
    AtLeastBySync(f64),
    /// An upper bound.
    AtMost(f64),
    /// No target: the figure is only informational.
    None,
}

impl Bar {
    /// Returns the target for a disk with `sync_rate` synced appends per second. Returns `None` if there is no target,
    /// or if the target depends on `sync_rate` and the rate is unknown.
    pub(crate) fn value(self, sync_rate: Option<f64>) -> Option<f64> {
        match self {
            Self::AtLeast(value) | Self::AtMost(value) => Some(value),
            Self::AtLeastBySync(value) => sync_rate.map(|rate| value * rate / BAR_SYNC_RATE),
            Self::None => None,
        }
    }

    /// Scores `found` against the target: 1 is exactly on target, higher is better. The score is infinite if the target
    /// is an upper bound and `found` is 0.
    pub(crate) fn ratio(self, found: f64, sync_rate: Option<f64>) -> Option<f64> {
        let value = self.value(sync_rate)?;
        Some(match self {
            Self::AtMost(_) if found <= 0.0 => f64::INFINITY,
            Self::AtMost(_) => value / found,
            _ => found / value,
        })
    }
}

macro_rules! figures {
    ($($name:ident: $title:literal, $unit:literal, $bar:expr;)*) => {
        /// A measured quantity. The variants are in the order of the report's rows.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Figure { $(#[doc = $title] $name,)* }

        impl Figure {
            /// All figures, in report order.
            pub(crate) const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// Returns the figure's title in the report.
            pub(crate) fn title(self) -> &'static str { match self { $(Self::$name => $title,)* } }

            /// Returns the unit in which this figure is measured.
            pub(crate) fn unit(self) -> &'static str { match self { $(Self::$name => $unit,)* } }

            /// Returns the figure's target.
            pub(crate) fn bar(self) -> Bar { match self { $(Self::$name => $bar,)* } }
        }
    };
}

figures! {
    Acks1: "acked pins, c = 1", "1/s", Bar::AtLeastBySync(2_500.0);
    Acks16: "acked pins, c = 16", "1/s", Bar::AtLeastBySync(12_000.0);
    Acks256: "acked pins, c = 256", "1/s", Bar::AtLeast(18_000.0);
    AckErrors: "errors in these loads", "", Bar::AtMost(0.0);
    Unreadable: "acked pins not readable at once", "", Bar::AtMost(0.0);
    P99Of16: "p99 ack, c = 16", "ms", Bar::AtMost(5.0);
    P99Of256: "p99 ack, c = 256", "ms", Bar::AtMost(100.0);
    Rss256: "service RSS peak, c = 256", "MiB", Bar::AtMost(220.0);
    Tracked: "tracked pins against the stub", "1/s", Bar::AtLeast(1_450.0);
    EmptyFirst: "empty: first answer", "ms", Bar::AtMost(50.0);
    EmptyRss: "empty: idle RSS", "MiB", Bar::AtMost(25.0);
    Init: "init", "ms", Bar::AtMost(20.0);
    CtlId: "ctl id", "ms", Bar::AtMost(5.0);
    Lost: "acked pins lost in the kills", "", Bar::AtMost(0.0);
    KillAcks: "acked pins in the kills", "", Bar::None;
    TenantPinTime: "a tenant's pin over a plain one: time to the ack, c = 16", "x", Bar::AtMost(2.0);
    TenantPinCpu: "the same: CPU time until it is pinned and charged", "x", Bar::AtMost(2.0);
    TenantListing: "a tenant's listing: among all claims over among a tenth", "x", Bar::AtMost(2.0);
    TenantUsage: "the same for its usage", "x", Bar::AtMost(2.0);
    Import: "import", "s", Bar::AtMost(20.0);
    Export: "export", "s", Bar::AtMost(3.4);
    Held: "first start on pins that IPFS holds: idle", "s", Bar::None;
    MillionRate: "pins present, loaded at c = 256", "1/s", Bar::None;
    MillionRss: "service RSS peak while loading them", "MiB", Bar::AtMost(220.0);
    WrittenPerPin: "bytes written per pin until idle", "B", Bar::AtMost(5_000.0);
    AtRestPerPin: "bytes at rest per pin", "B", Bar::AtMost(700.0);
    StatusFirst: "all statuses: first byte", "ms", Bar::AtMost(20.0);
    StatusTotal: "all statuses: total", "s", Bar::AtMost(5.0);
    StatusPeak: "all statuses: peak RSS over idle", "MiB", Bar::AtMost(50.0);
    StatusCpu: "all statuses: CPU time a pin", "µs", Bar::None;
    StatusFilterCpu: "the same with filter=pinned", "µs", Bar::None;
    Filter: "slowest filter with few matches", "ms", Bar::AtMost(5.0);
    PageStatus: "page of 1,000 by status, p99", "ms", Bar::AtMost(20.0);
    PageName: "page of 1,000 by name prefix, p99", "ms", Bar::AtMost(20.0);
    PageStatusByName: "page of 1,000 statuses by name prefix, p99", "ms", Bar::AtMost(50.0);
    PageMetadata: "page of 1,000 by metadata, p99", "ms", Bar::AtMost(20.0);
    PageOther: "page of 1,000 by the slowest of the other filters, p99", "ms", Bar::AtMost(50.0);
    PageFromDisk: "page of 1,000 statuses by name prefix, no file cached at first, p99", "ms", Bar::AtMost(50.0);
    ListRate: "all pins streamed", "1/s", Bar::AtLeast(300_000.0);
    ListGrowth: "RSS growth while listing during 5,000 writes", "MiB", Bar::AtMost(64.0);
    ListWrong: "pins listed twice or not at all during these writes", "", Bar::AtMost(0.0);
    MixedRate: "mixed requests offered at 5,000/s, answered", "1/s", Bar::AtLeast(4_990.0);
    MixedErrors: "errors other than 429 in them", "", Bar::AtMost(0.0);
    MixedP99: "GET /allocations/{cid} among them, p99", "ms", Bar::AtMost(20.0);
    MixedRss: "service RSS peak in them", "MiB", Bar::None;
    IndexTime: "search indexes rebuilt during pins and kills", "s", Bar::None;
    IndexBack: "times they were behind after a kill", "", Bar::AtMost(0.0);
    EventRate: "changes whose events are read", "1/s", Bar::AtLeast(10_000.0);
    EventP99: "time until a reader has an event, p99", "ms", Bar::AtMost(1_000.0);
    EventWrong: "events missed, twice or out of order", "", Bar::AtMost(0.0);
    RestartStop: "first correct answer after a stop", "s", Bar::AtMost(0.4);
    RestartKill: "first correct answer after a kill", "s", Bar::AtMost(2.0);
    IdleRss: "idle RSS with the pins present", "MiB", Bar::AtMost(100.0);
    SyncAll: "fresh peer: has the large pinset", "s", Bar::None;
    SyncRss: "fresh peer: RSS peak until then", "MiB", Bar::None;
    GrowthTime: "fresh peer, ten times the pins: time over that", "x", Bar::AtMost(11.0);
    GrowthRss: "fresh peer, ten times the pins: RSS peak", "MiB", Bar::AtMost(1024.0);
    ReturnShare: "returning peer: traffic over a fresh peer's", "%", Bar::AtMost(2.0);
    AgeStore: "fresh peer, old cluster: store over a young one's", "x", Bar::AtMost(2.0);
    AgeTime: "the same: time less 1 s over a young one's", "x", Bar::AtMost(2.0);
    OntoRate: "pins added to those present, c = 256", "1/s", Bar::None;
    OntoRatio: "the same over the short run", "x", Bar::AtLeast(0.6);
    OntoP999: "p99.9 ack of it", "ms", Bar::AtMost(400.0);
    OntoStalls: "stalls over 1 s in it", "", Bar::AtMost(0.0);
    OntoErrors: "errors in it", "", Bar::AtMost(0.0);
    Agreed1Of1: "1 peer agrees: acked pins, c = 1", "1/s", Bar::None;
    Agreed1Of16: "1 peer agrees: acked pins, c = 16", "1/s", Bar::None;
    Agreed1Of256: "1 peer agrees: acked pins, c = 256", "1/s", Bar::None;
    Agreed1Written: "1 peer agrees: bytes written per pin, c = 1", "B", Bar::None;
    Agreed3Of1: "3 peers agree: acked pins, c = 1", "1/s", Bar::AtLeast(1_000.0);
    Agreed3Of16: "3 peers agree: acked pins, c = 16", "1/s", Bar::AtLeast(4_000.0);
    Agreed3Of256: "3 peers agree: acked pins, c = 256", "1/s", Bar::AtLeast(8_000.0);
    Agreed3Written: "3 peers agree: bytes written per peer and pin, c = 1", "B", Bar::AtMost(12_000.0);
    Agreed5Of1: "5 peers agree: acked pins, c = 1", "1/s", Bar::None;
    Agreed5Of16: "5 peers agree: acked pins, c = 16", "1/s", Bar::None;
    Agreed5Of256: "5 peers agree: acked pins, c = 256", "1/s", Bar::None;
    Agreed5Written: "5 peers agree: bytes written per peer and pin, c = 1", "B", Bar::None;
    AgreedErrors: "errors in these loads", "", Bar::AtMost(0.0);
    Cpu1Of1: "CPU time a pin, 1 peer, c = 1", "µs", Bar::None;
    Cpu1Of16: "CPU time a pin, 1 peer, c = 16", "µs", Bar::None;
    Cpu3Of1: "CPU time a pin, 3 peers together, c = 1", "µs", Bar::None;
    Cpu3Of16: "CPU time a pin, 3 peers together, c = 16", "µs", Bar::None;
    Cpu5Of1: "CPU time a pin, 5 peers together, c = 1", "µs", Bar::None;
    Cpu5Of16: "CPU time a pin, 5 peers together, c = 16", "µs", Bar::None;
    BehindAll: "restarted voter: has all pins that it missed", "s", Bar::None;
    BehindKilled: "the same with kills: running time until it has all", "s", Bar::None;
    BehindHalf: "pins shown of a partly installed pinset", "", Bar::AtMost(0.0);
    ReplicateP50: "3 peers: pin on one seen on another, p50", "ms", Bar::AtMost(3.0);
    ReplicateP99: "3 peers: pin on one seen on another, p99", "ms", Bar::AtMost(10.0);
    PinnedP50: "3 peers: pin on one, all report pinned, p50", "ms", Bar::None;
    PinnedP99: "3 peers: pin on one, all report pinned, p99", "ms", Bar::None;
    NewcomerFirst: "newcomer: first pin", "s", Bar::AtMost(1.0);
    NewcomerAll: "newcomer: all pins", "s", Bar::AtMost(6.0);
    ChainFirst: "newcomer, one-pin blocks: first pin", "s", Bar::None;
    ChainAll: "newcomer, one-pin blocks: all pins", "s", Bar::AtMost(15.0);
    Statuses3First: "all statuses of 3 peers: first byte", "ms", Bar::None;
    Statuses3Total: "all statuses of 3 peers: total", "s", Bar::None;
    Statuses3Rss: "all statuses of 3 peers: RSS peak", "MiB", Bar::None;
    JoinBatchedRate: "newcomer at a Go peer, batched: pins after the first", "1/s", Bar::None;
    JoinBatchedRatio: "the same over Go's newcomer", "x", Bar::AtLeast(1.7);
    JoinBatchedServing: "Go's newcomer, batched: at ours over at Go", "x", Bar::AtLeast(1.0);
    JoinWideRate: "newcomer at a Go peer, wide: pins after the first", "1/s", Bar::None;
    JoinWideRatio: "the same over Go's newcomer", "x", Bar::AtLeast(1.5);
    JoinWideServing: "Go's newcomer, wide: at ours over at Go", "x", Bar::AtLeast(1.0);
    JoinChainRate: "newcomer at a Go peer, chain: pins after the first", "1/s", Bar::None;
    JoinChainRatio: "the same over Go's newcomer", "x", Bar::AtLeast(10.0);
    JoinChainServing: "Go's newcomer, chain: at ours over at Go", "x", Bar::AtLeast(1.0);
    JoinKills: "newcomer at a Go peer: kills during its sync", "", Bar::None;
    JoinKillsBehind: "restarts after which it had fewer pins than before", "", Bar::AtMost(0.0);
    JoinKillsDifferences: "exported entries that differ from Go's", "", Bar::AtMost(0.0);
}

/// The measurements collected during a benchmark run.
#[derive(Debug, Default)]
pub(crate) struct Results {
    samples: BTreeMap<(Figure, Side), Vec<f64>>,
    notes: Vec<String>,
    failures: Vec<String>,
    probes: SyncProbes,
}

impl Results {
    /// Prints a measured value and stores it for the report.
    pub(crate) fn record(&mut self, side: Side, figure: Figure, value: f64) {
        self.samples.entry((figure, side)).or_default().push(value);
        println!("  {:<6} {:<40} {:>12} {}", side.title(), figure.title(), number(value), figure.unit());
    }

    /// Prints a remark and keeps it for the report.
    pub(crate) fn note(&mut self, side: Side, text: &str) {
        println!("  {:<6} - {text}", side.title());
        self.notes.push(format!("{}: {text}", side.title()));
    }

    /// Prints and records a measurement of the disk's sync rate.
    pub(crate) fn probed(&mut self, rate: f64) {
        println!("         - append + fdatasync of 256 B: {rate:.0}/s");
        self.probes.add(rate);
    }

    /// Returns the measurements of the disk's sync rate.
    pub(crate) fn probes(&self) -> &SyncProbes {
        &self.probes
    }

    /// Prints why a benchmark failed, and records the message for the report.
    pub(crate) fn fail(&mut self, side: Side, text: &str) {
        eprintln!("  {:<6} FAILED {text}", side.title());
        self.failures.push(format!("{}: {text}", side.title()));
    }

    /// Returns the median of the values measured for `figure` on `side` (our implementation or Go's).
    pub(crate) fn median(&self, side: Side, figure: Figure) -> Option<f64> {
        median(self.samples.get(&(figure, side))?).ok()
    }

    /// Returns all samples.
    pub(crate) fn samples(&self) -> impl Iterator<Item = (Figure, Side, &[f64])> {
        self.samples.iter().map(|((figure, side), values)| (*figure, *side, values.as_slice()))
    }

    /// Returns the remarks recorded for the report.
    pub(crate) fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Returns the failure messages.
    pub(crate) fn failures(&self) -> &[String] {
        &self.failures
    }
}

/// Formats a number with at least three significant digits.
pub(crate) fn number(value: f64) -> String {
    let size = value.abs();
    if size >= 100.0 || value.fract() == 0.0 {
        format!("{value:.0}")
    } else if size >= 10.0 {
        format!("{value:.1}")
    } else {
        format!("{value:.2}")
    }
}

#[cfg(test)]
mod tests {
    use super::{Bar, number};

    #[test]
    fn a_ratio_above_one_is_always_good() {
        assert_eq!(Bar::AtLeast(100.0).ratio(150.0, None), Some(1.5));
        assert_eq!(Bar::AtMost(100.0).ratio(50.0, None), Some(2.0));
        assert_eq!(Bar::AtMost(0.0).ratio(0.0, None), Some(f64::INFINITY));
        assert_eq!(Bar::AtMost(0.0).ratio(3.0, None), Some(0.0));
        assert_eq!(Bar::AtLeastBySync(2_500.0).ratio(1_250.0, Some(2_516.0)), Some(1.0));
        assert_eq!(Bar::AtLeastBySync(2_500.0).ratio(1_250.0, None), None);
        assert_eq!(Bar::None.ratio(1.0, None), None);
    }

    #[test]
    fn numbers_are_short() {
        assert_eq!([0.0, 23.0, 0.123, 12.34, 1234.5].map(number), ["0", "23", "0.12", "12.3", "1234"]);
    }
}
