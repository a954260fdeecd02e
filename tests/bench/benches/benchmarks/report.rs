//! The run behind docs/benchmarks.md and the README: writes their tables and the chart.

mod chart;
mod content;
mod garage;
mod whole_job;

use crate::{data_path::far::Link, mirror};
use anyhow::{Context, Result, ensure};
use clap::Parser;
use cluster_bench::{
    machine,
    statistics::median,
    table::{Table, text},
};
use cluster_testkit::{
    generated_docs::with_generated,
    kubo::KuboBinary,
    programs::{GoPrograms, Programs},
};
use std::{env, fs, path::PathBuf, process::Command, time::Duration};

const OURS: &str = "ours";
const MIB: u64 = 1 << 20;

const PINS: &str = "acknowledged, 16 clients, pins/s";
const STATUS: &str = "status of 50,000 pins on three peers, s";

#[derive(Parser)]
#[command(after_help = "Needs root, CLUSTER_GO_BIN, curl, nginx, python3, rsync, GNU time and wrk.")]
pub(crate) struct Options {
    /// Garage's program
    #[arg(long, env = "GARAGE_BIN")]
    garage: PathBuf,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let go = GoPrograms::given()?;
    let setup = format!(
        "{}. Beside {}; {}; {}.",
        machine(&env::temp_dir())?,
        version(Command::new(&go.service))?,
        version(Command::new(KuboBinary::find_or_build(None)?.path()))?,
        version(Command::new(&options.garage))?,
    );
    let (job, footprint) = whole_job::measure(&go)?;
    let sections = [
        ("The whole job", job),
        ("Content", content::measure(&options.garage)?),
        ("Distant link", distant_link()?),
        ("Mirror", mirror()),
        ("Pins", pins()?),
        ("Footprint", footprint),
    ];
    fs::write("docs/diagrams/benchmarks.svg", chart::draw(&sections)?)?;
    let tables = sections.iter().map(|(name, table)| (*name, table.to_string()));
    write("docs/benchmarks.md", tables.chain([("setup", setup)]))?;
    write("README.md", [("figures", headline(&sections)?)])
}

fn version(mut program: Command) -> Result<String> {
    let printed = String::from_utf8(program.arg("--version").output()?.stdout)?;
    // Garage goes on with a list of its features.
    Ok(printed.split('[').next().unwrap_or_default().trim().to_owned())
}

fn write(path: &str, parts: impl IntoIterator<Item = (&'static str, String)>) -> Result<()> {
    Ok(fs::write(path, with_generated(fs::read_to_string(path)?, parts))?)
}

/// Returns the README's table, in which each row has one rival.
fn headline(sections: &[(&str, Table)]) -> Result<String> {
    let mut lines = vec!["||ours|other|\n|---|---:|---|".to_owned()];
    for row in [whole_job::LARGE, PINS, STATUS, content::ADD_LARGE, content::SERVE_SMALL] {
        let figures = Vec::from_iter(sections.iter().flat_map(|(_, table)| table.row(row)));
        let (ours, (rival, theirs)) = figures.first().zip(figures.last()).context(row)?;
        lines.push(format!("|{row}|{}|{} ({rival})|", text(ours.1), text(*theirs)));
    }
    Ok(lines.join("\n"))
}

fn pins() -> Result<Table> {
    let results = tempfile::NamedTempFile::new()?;
    let programs = Programs::build()?;
    let mut suite = Command::new(env::current_exe()?);
    suite.args("suite acks newcomer statuses3 --seconds 4 --held 50000 --newcomers 1".split(' '));
    suite.arg("--service").arg(programs.service).arg("--ctl").arg(programs.ctl);
    ensure!(suite.arg("--json").arg(results.path()).status()?.success(), "the suite failed");
    let mut table = Table::default();
    for line in fs::read_to_string(results.path())?.lines() {
        let line: serde_json::Value = serde_json::from_str(line)?;
        let samples: Vec<f64> = serde_json::from_value(line["samples"].clone())?;
        let column = if line["suite"] == OURS { OURS } else { "Go" };
        table.column(column)(line["figure"].as_str().context("no title")?, median(&samples)?);
    }
    Ok(table.select(&[
        ("acked pins, c = 1", "acknowledged, 1 client, pins/s"),
        ("acked pins, c = 16", PINS),
        ("acked pins, c = 256", "acknowledged, 256 clients, pins/s"),
        ("p99 ack, c = 256", "p99 latency with 256 clients, ms"),
        ("newcomer: all pins", "a new peer syncs 50,000 pins, s"),
        ("all statuses of 3 peers: total", STATUS),
        ("all statuses of 3 peers: RSS peak", "peak memory for that status, MiB"),
    ]))
}

fn distant_link() -> Result<Table> {
    let link = Link::new(Duration::from_millis(100), 200, 128 * MIB);
    let mut table = Table::default();
    link.cluster(Programs::build()?.service.parent().context("no folder")?, &mut table.column(OURS));
    let mut plain = 0.0;
    link.plain_http(&mut |_, seconds| plain = seconds);
    let rows = [
        ("gateway: a large file, s", "128 MiB through the other peer's gateway, s"),
        ("second copy of a large file, s", "a second copy of it, s"),
        ("distant client: `get` of a large file, s", "`get` by a distant client, s"),
        ("distant client: `publish` of a large file, s", "`publish` to both peers by a distant client, s"),
    ];
    rows.iter().for_each(|(row, _)| table.column("plain HTTP")(row, plain));
    Ok(table.select(&rows))
}

fn mirror() -> Table {
    mirror::run(&mirror::Options::parse_from(["mirror", "--no-kubo"])).select(&[
        ("first `add -r`: s", "`add -r` of 256 MiB in 20,000 files, s"),
        ("`add -r` again: s", "`add -r` again, one file changed, s"),
        ("`add -r` again: client, MiB", "traffic of that `add -r`, MiB"),
        ("`publish` again: s", "`publish` again, one file changed, s"),
        (
            "`add` after a break: more than was missing, MiB",
            "`add` of 256 MiB resumes at 75 %: sent twice, MiB",
        ),
        ("`get` after a break: more than was missing, MiB", "`get` resumes likewise: received twice, MiB"),
        ("another holder's first copy: s", "another holder copies 100,000 files, s"),
        ("its `pin update`: s", "it follows a `pin update` of 10 of them, s"),
        (
            "a follower with a limit, for changes of 1.5 MiB: MiB",
            "a nearly full follower follows changes of 1.5 MiB, MiB",
        ),
        (
            "of 7 nightly `add -r` of a mirror that takes two thirds of a node: added",
            "nightly versions that fill two thirds of a node: added, of 7",
        ),
        (
            "with 10 snapshots that take two thirds of it, a node is shown as full, %",
            "ten snapshots of that size: the node's fill, %",
        ),
        ("a CAR file of a chain, 100 ms away: s", "`get --car` of a chain of 1,000 blocks, 100 ms away, s"),
    ])
}
