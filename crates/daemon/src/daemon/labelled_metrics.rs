//! Prometheus metrics with a series for each item of a list, which is read on each scrape.

use parking_lot::Mutex;
use prometheus::{
    core::{Collector, Desc, MetricVec, MetricVecBuilder},
    proto::MetricFamily,
};

/// A name, a help text, and how the value is taken from an item.
pub(super) type Figure<T> = (&'static str, &'static str, Read<T>);
type Read<T> = fn(&T) -> f64;

/// Returns a collector of `figures` for what `list` returns. Items with the same label are added up.
pub(super) fn collector<B: MetricVecBuilder + 'static, T: 'static>(
    figures: &[Figure<T>],
    family: impl Fn(&str, &str) -> prometheus::Result<MetricVec<B>>,
    add: fn(&B::M, f64),
    list: impl Fn() -> Vec<(String, T)> + Send + 'static,
) -> prometheus::Result<Box<dyn Collector>> {
    let families = figures.iter().map(|(name, help, read)| Ok((family(name, help)?, *read)));
    Ok(Box::new(Labelled {
        families: families.collect::<prometheus::Result<_>>()?,
        add,
        list: Mutex::new(list),
    }))
}

struct Labelled<B: MetricVecBuilder, T, L> {
    families: Vec<(MetricVec<B>, Read<T>)>,
    add: fn(&B::M, f64),
    /// The lock keeps two scrapes from adding to the same series.
    list: Mutex<L>,
}

impl<B: MetricVecBuilder, T, L: Fn() -> Vec<(String, T)> + Send> Collector for Labelled<B, T, L> {
    fn desc(&self) -> Vec<&Desc> {
        self.families.iter().flat_map(|(family, _)| family.desc()).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let list = self.list.lock();
        let items = list();
        let families = self.families.iter().flat_map(|(family, read)| {
            family.reset();
            items
                .iter()
                .for_each(|(label, item)| (self.add)(&family.with_label_values(&[label]), read(item)));
            family.collect()
        });
        families.collect()
    }
}
