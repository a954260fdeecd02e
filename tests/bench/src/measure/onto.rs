//! Adds pins to the large pinset, and compares the rate with that of a short run on an empty peer.

use crate::{
    figures::{Figure, Results},
    load::Load,
    procfs,
    stage::Stage,
};
use anyhow::Result;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let short = match results.median(side, Figure::Acks256) {
        Some(rate) => rate,
        None => {
            let one = stage.fresh().await?;
            let rate = stage.load(&one.peer, 256).run().await?.rate();
            one.daemon.stop().await?;
            rate
        }
    };
    let settings = stage.settings;
    let (daemon, large) = stage.start_large(results).await?;
    procfs::reset_peak(daemon.id())?;
    let pins = large.count..large.count + settings.more();
    let outcome = Load::new(settings, large.peer.api(), 256).of_pins(pins).run().await?;
    results.note(
        side,
        &format!(
            "{} onto {}: {}, RSS peak {:.0} MiB, short run {short:.0}/s",
            settings.more(),
            large.count,
            outcome.describe(),
            procfs::peak_mib(daemon.id())?
        ),
    );
    results.record(side, Figure::OntoRate, outcome.rate());
    results.record(side, Figure::OntoRatio, outcome.rate() / short.max(1e-9));
    results.record(side, Figure::OntoP999, outcome.latency.quantile_ms(0.999));
    results.record(side, Figure::OntoStalls, outcome.stalls as f64);
    results.record(side, Figure::OntoErrors, outcome.errors as f64);
    daemon.kill().await?;
    // Discard the modified pinset, so that later benchmarks recreate the original.
    stage.large = None;
    Ok(())
}
