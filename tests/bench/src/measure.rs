//! The individual benchmarks ("measures"). Each can be run on its own.

mod acks;
mod agreed;
mod arrival;
mod behind;
mod cpu;
mod empty;
mod events;
mod filters;
mod held;
mod history;
mod indexes;
mod join_go;
mod kills;
mod million;
mod mixed;
mod newcomer;
mod onto;
mod pages;
mod replicate;
mod restart;
mod statuses;
mod statuses3;
mod tenants;
mod tracked;
mod transfer;

use super::figures::Results;
use super::settings::Measure;
use super::stage::Stage;
use super::suite::Side;
use anyhow::Result;

impl Measure {
    /// Runs this benchmark against the programs in `stage.suite`.
    pub(crate) async fn run(self, stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
        match self {
            Self::Limits => Ok(()),
            Self::Events | Self::Pages | Self::Indexes if stage.suite.side == Side::Go => {
                results.note(Side::Go, "has no events, pages or search indexes");
                Ok(())
            }
            Self::Acks => acks::run(stage, results).await,
            Self::Tracked => tracked::run(stage, results).await,
            Self::Empty => empty::run(stage, results).await,
            Self::Kills => kills::run(stage, results).await,
            Self::Transfer => transfer::run(stage, results).await,
            Self::Events => events::run(stage, results).await,
            Self::Held => held::run(stage, results).await,
            Self::Million => million::run(stage, results).await,
            Self::Statuses => statuses::run(stage, results).await,
            Self::Filters => filters::run(stage, results).await,
            Self::Pages => pages::run(stage, results).await,
            Self::Indexes => indexes::run(stage, results).await,
            Self::Mixed => mixed::run(stage, results).await,
            Self::Restart => restart::run(stage, results).await,
            Self::Sync => newcomer::large(stage, results).await,
            Self::Return | Self::Age | Self::Growth | Self::Tenants if stage.suite.side != Side::Ours => {
                Ok(())
            }
            Self::Return => history::returning(stage, results).await,
            Self::Age => history::age(stage, results).await,
            Self::Growth => history::growth(stage, results).await,
            Self::Onto => onto::run(stage, results).await,
            Self::Tenants => tenants::run(stage, results).await,
            Self::Agreed => agreed::run(stage, results).await,
            Self::Cpu => cpu::run(stage, results).await,
            Self::Behind => behind::run(stage, results).await,
            Self::Replicate => replicate::run(stage, results).await,
            Self::Newcomer => newcomer::batched(stage, results).await,
            Self::Chain => newcomer::chained(stage, results).await,
            Self::Statuses3 => statuses3::run(stage, results).await,
            Self::JoinGo => join_go::run(stage, results).await,
            Self::JoinGoKills => join_go::kills(stage, results).await,
        }
    }
}
