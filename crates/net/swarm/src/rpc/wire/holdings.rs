//! The reply to `Cluster.Holdings`, which only peers of ipfs-cluster-rs exchange.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, Number, Raw, decode},
    encoder::Encoder,
};
use cluster_core::{
    planner::{Obstacle, Progress, Stuck},
    ports::{ipfs_connector::RepoStat, rpc::Holdings},
};
use serde::Deserialize;
use std::time::Duration;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    size: Number,
    max: Number,
    assigned: Number,
    pinned: Number,
    bytes: Number,
    unmeasured: Number,
    losses: Number,
    moving: Number,
    moving_bytes: Number,
    done: Number,
    done_bytes: Number,
    busy_ms: Number,
    #[serde(borrow)]
    stuck: Vec<(Number, Number, Raw<'a>)>,
}

impl Wire for Holdings {
    fn write(&self, to: &mut Encoder) {
        let Self { repo, progress, .. } = self;
        to.structure(|fields| {
            fields.uint("size", repo.repo_size);
            fields.uint("max", repo.storage_max);
            fields.uint("assigned", self.assigned);
            fields.uint("pinned", self.pinned);
            fields.uint("bytes", self.bytes);
            fields.uint("unmeasured", self.unmeasured);
            fields.uint("losses", self.has_losses.into());
            fields.uint("moving", progress.copies);
            fields.uint("moving_bytes", progress.bytes);
            fields.uint("done", progress.copies_done);
            fields.uint("done_bytes", progress.bytes_done);
            fields.uint("busy_ms", u64::try_from(progress.busy_for.as_millis()).unwrap_or(u64::MAX));
            let list = fields.value("stuck");
            list.array(progress.stuck.len());
            for stuck in &progress.stuck {
                list.array(3);
                list.uint(stuck.obstacle as u64);
                list.uint(stuck.pins);
                list.raw(&stuck.example.to_bytes());
            }
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let fields: Fields<'_> = decode(value)?;
        let stuck = fields.stuck.into_iter().filter_map(|(obstacle, pins, example)| {
            let obstacle = *Obstacle::ALL.get(usize::try_from(obstacle.unsigned()).ok()?)?;
            Some(Stuck { obstacle, pins: pins.unsigned(), example: example.cid().ok()? })
        });
        Ok(Self {
            repo: RepoStat { repo_size: fields.size.unsigned(), storage_max: fields.max.unsigned() },
            assigned: fields.assigned.unsigned(),
            pinned: fields.pinned.unsigned(),
            bytes: fields.bytes.unsigned(),
            unmeasured: fields.unmeasured.unsigned(),
            has_losses: fields.losses.unsigned() > 0,
            progress: Progress {
                copies: fields.moving.unsigned(),
                bytes: fields.moving_bytes.unsigned(),
                copies_done: fields.done.unsigned(),
                bytes_done: fields.done_bytes.unsigned(),
                busy_for: Duration::from_millis(fields.busy_ms.unsigned()),
                stuck: stuck.take(Obstacle::ALL.len()).collect(),
            },
        })
    }
}
