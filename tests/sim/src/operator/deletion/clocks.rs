//! A wrong clock, or an old file, says that a pin has expired.

use super::{Operator, ledger::File};
use crate::operator::{faults::cut_off, model::Machine};
use anyhow::{Context, Result};
use cluster_runtime::{
    now,
    simulation::{self, HostClock},
};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const DAY: Duration = Duration::from_hours(24);

impl Operator {
    /// One peer's clock is wrong by months for a while. No pin with 90 days left may go.
    pub(super) async fn set_wrong_clock(&mut self) -> Result<()> {
        let world = self.world.clone();
        let expires = Some(now().plus(90 * DAY).seconds());
        for copies in [1, 2] {
            self.add(&File { expires, ..File::small(&world, copies) }, None).await?;
        }
        self.rest().await?;
        let machine = self.writer()?;
        let days = world.pick([365, 365, 100, -365]).context("no offset")?;
        self.set_clock(&machine, days).await?;
        if world.chance(10) {
            // So long that it stops waiting for the others.
            cut_off(&world, &machine, 620_000..621_000);
            world.pause(622_000..623_000).await;
        }
        self.let_cron_run().await?;
        self.set_clock(&machine, 0).await
    }

    /// The clock jumps while the peer runs, or while it is off.
    async fn set_clock(&mut self, machine: &Arc<Machine>, days_ahead: i64) -> Result<()> {
        self.world.say(format_args!("the clock of {machine} is {days_ahead} days ahead"));
        let clock = HostClock { ahead: days_ahead * i64::try_from(DAY.as_millis())?, slow: 0 };
        machine.state.lock().clock = clock;
        match machine.running().filter(|_| self.world.chance(50)) {
            Some(running) => simulation::set_clock(running.host, clock),
            None => {
                self.stop(machine).await?;
                machine.start(&self.world, None);
            }
        }
        Ok(())
    }

    /// A saved state has an expiry that was lifted afterwards, and that has passed when the state comes back.
    pub(super) async fn restore_lifted_expiry(&mut self) -> Result<()> {
        let at = now().plus(Duration::from_secs(45));
        let lasting = File::small(&self.world, 2);
        let cid = self.add(&File { expires: Some(at.seconds()), ..lasting.clone() }, None).await?;
        self.rest().await?;
        let first = self.writer()?;
        let saved = self.save(&first).await?;
        self.pin(cid, &lasting, None).await?;
        sleep(at.since(now())).await;
        self.rest().await?;
        self.stop_all().await?;
        self.restore_all(&first, &saved).await
    }
}
