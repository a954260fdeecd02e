//! Uploads until three copies exist, with real daemons, and what the processes take for that.

use super::{MIB, OURS};
use crate::data_path::{far::seconds, loopback::SETTINGS};
use anyhow::Result;
use cluster_bench::{
    procfs::{peak_mib, rss_mib},
    statistics::median_of,
    table::Table,
    timing::remove,
};
use cluster_testkit::{
    cluster::Cluster,
    files::fill,
    kubo::Kubo,
    peer::{Daemon, Holder, Program},
    programs::{GoPrograms, Programs},
};
use std::{path::Path, thread::sleep, time::Duration};

pub(super) const LARGE: &str = "three copies of 256 MiB, s";

#[derive(Default)]
struct Tables {
    job: Table,
    footprint: Table,
}

/// Returns the times, and the footprint.
pub(super) fn measure(go: &GoPrograms) -> Result<(Table, Table)> {
    let mut tables = Tables::default();
    let ours = Programs::build()?;
    tables.add(OURS, &start(Program::Ours, [Holder::Node; 3])?, &ours.ctl, &[])?;
    for (column, program, ctl) in
        [("ours with Kubo", Program::Ours, &ours.ctl), ("Go with Kubo", Program::Go, &go.ctl)]
    {
        let kubos: Vec<Kubo> = (0..3).map(|_| Holder::Kubo.start_kubo(None)).collect::<Result<_>>()?;
        [(0, 1), (0, 2), (1, 2)].iter().try_for_each(|&(one, other)| kubos[one].connect(&kubos[other]))?;
        let pids = Vec::from_iter(kubos.iter().filter_map(Kubo::pid));
        tables.add(column, &start(program, kubos)?, ctl, &pids)?;
    }
    Ok((tables.job, tables.footprint))
}

/// Starts a peer beside each daemon, and waits until each can allocate to all.
pub(super) fn start<D: Daemon>(
    program: Program,
    daemons: impl IntoIterator<Item = D>,
) -> Result<Cluster<D::Running>> {
    let cluster = Cluster::new(&SETTINGS)?.program(program).with_members(daemons)?;
    cluster.members.iter().try_for_each(|member| member.until_offers(cluster.members.len()))?;
    Ok(cluster)
}

impl Tables {
    fn add<D>(
        &mut self,
        column: &'static str,
        cluster: &Cluster<D>,
        ctl: &Path,
        kubos: &[u32],
    ) -> Result<()> {
        let first = &cluster.members[0];
        let mut footprint = self.footprint.column(column);
        // The first peer gets the uploads, so it is the busiest.
        let peer = first.peer.pid().unwrap();
        let path = first.path("content");
        let mut memory = |when: &str, read: fn(u32) -> Result<f64>| {
            footprint(&format!("peer {when}, MiB"), read(peer)?);
            let kubo = kubos.first().map_or(Ok(0.0), |kubo| read(*kubo))?;
            footprint(&format!("peer and IPFS node {when}, MiB"), read(peer)? + kubo);
            anyhow::Ok(())
        };
        sleep(Duration::from_secs(15));
        memory("at rest", rss_mib)?;
        for (row, files, size) in
            [(LARGE, 1, 256 * MIB), ("three copies of 2,000 files of 8 KiB, s", 2000, 8192)]
        {
            let upload = || {
                let cid =
                    first.ctl_with(ctl, &["add", "-r", "-Q", "--rmin=3", "--rmax=3", path.to_str().unwrap()]);
                // `add --wait` polls too rarely for a measurement.
                let status = format!("/pins/{}", cid.unwrap().trim());
                while first.rest_text(&status).unwrap().matches("\"pinned\"").count() < 3 {
                    sleep(Duration::from_millis(20));
                }
            };
            let took = median_of(3, || {
                fill(&path, files, size)?;
                let took = seconds(upload);
                remove(&path);
                Ok(took)
            })?;
            self.job.column(column)(row, took);
        }
        memory("at the peak of the whole job", peak_mib)?;
        footprint(
            "the peer's program on disk, MiB",
            first.program().service()?.metadata()?.len() as f64 / MIB as f64,
        );
        Ok(())
    }
}
