//! Fills one peer with tenants and their claims. Measures a tenant's pin beside a plain one, and whether the other tenants slow
//! down its listing and its usage.

use crate::{
    connection::{Connection, bearer},
    figures::{Figure, Results},
    load::Load,
    peer::TRANSFER_LIMIT,
    procfs,
    stage::{RunningPeer, Stage, until_idle},
    statistics::median,
};
use anyhow::{Result, ensure};
use cluster_client::api_types::core::{
    PeerId,
    access::{self, Grant, Scopes, TOKEN_PREFIX},
    tables::Row,
    tenant::{Quota, Tenant},
};
use cluster_testkit::cids;
use data_encoding::BASE64;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::json;
use std::{net::SocketAddr, time::Instant};

const PINS_OF_A_TENANT: u64 = 100;
const ROUNDS: u64 = 3;
const READS: usize = 200;

async fn call(api: SocketAddr, request: &str, token: Option<&str>, body: &str) -> Result<String> {
    let token = bearer(token);
    let length = body.len();
    let bytes =
        format!("{request} HTTP/1.1\r\nHost: 127.0.0.1\r\n{token}Content-Length: {length}\r\n\r\n{body}");
    Ok(String::from_utf8(Connection::open(api, 64 << 10).await?.fetch_ok(bytes.as_bytes()).await?)?)
}

/// Starts a peer with `count` tenants, and returns their tokens. They are imported, because each request that makes one reads all.
async fn start(stage: &Stage<'_>, count: u64) -> Result<(RunningPeer, Vec<String>)> {
    let mut lines = String::new();
    let mut tokens = Vec::new();
    let author = PeerId::random().to_string();
    let tenant =
        Tenant { quota: Quota { max_bytes: Some(1 << 40), max_pins: Some(1 << 30) }, ..Tenant::default() };
    for name in (0..count).map(|number| format!("t{number}")) {
        let token = format!("{TOKEN_PREFIX}{name}");
        let hash = access::hash(token.as_bytes());
        let scopes = Scopes::ALL;
        let grant = Grant {
            hash,
            scopes,
            created: tenant.created,
            expires: None,
            tenant: Some(name.parse()?),
            publishes: None,
        };
        for (name, value) in
            [(format!("tenant/{name}"), tenant.encode()), (format!("token/{name}/bench"), grant.encode())]
        {
            lines += &(json!({"name": name, "value": BASE64.encode(&value), "time": 1, "author": author})
                .to_string()
                + "\n");
        }
        tokens.push(token);
    }
    let (peer, stub) = stage.create(stage.settings.drain_delay).await?;
    let file = peer.scratch("tables");
    std::fs::write(&file, lines)?;
    peer.run(&["state", "import", "-f", "--tables", &file.to_string_lossy(), "/dev/null"], TRANSFER_LIMIT)
        .await?;
    Ok((RunningPeer { daemon: peer.start_and_wait().await?, peer, stub }, tokens))
}

async fn fill(api: SocketAddr, seed: u64, number: u64, token: &str) -> Result<()> {
    let line = |index| {
        let cid = cids::text(seed, index);
        json!({"cid": String::from_utf8_lossy(&cid), "name": format!("bench-{index}")}).to_string() + "\n"
    };
    let lines: String = (number * PINS_OF_A_TENANT..(number + 1) * PINS_OF_A_TENANT).map(line).collect();
    call(api, "POST /pins", Some(token), &lines).await.map(drop)
}

/// Returns the median seconds of the listing and of the usage.
async fn time_reads(api: SocketAddr, token: &str) -> Result<[f64; 2]> {
    let mut medians = [0.0; 2];
    for ((request, lines), seconds) in
        [("GET /allocations", PINS_OF_A_TENANT), ("GET /tenants/t0", 1)].into_iter().zip(&mut medians)
    {
        let mut times = Vec::new();
        for _ in 0..READS {
            let began = Instant::now();
            let answer = call(api, request, Some(token), "").await?;
            times.push(began.elapsed().as_secs_f64());
            ensure!(answer.lines().count() as u64 == lines, "{request}: {answer}");
        }
        *seconds = median(&times)?;
    }
    Ok(medians)
}

/// Returns the seconds until the last acknowledgement, and the CPU seconds until the peer is idle.
async fn cost(one: &mut RunningPeer, load: Load) -> Result<[f64; 2]> {
    let cpu = procfs::cpu_seconds(one.daemon.id())?;
    let outcome = load.run().await?;
    ensure!(outcome.errors == 0, "{}", outcome.describe());
    until_idle(&mut one.daemon).await?;
    Ok([outcome.elapsed.as_secs_f64(), procfs::cpu_seconds(one.daemon.id())? - cpu])
}

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let seed = stage.settings.seed;
    let tenants = (stage.settings.pins() / PINS_OF_A_TENANT).max(2);
    let claims = tenants * PINS_OF_A_TENANT;
    let (mut one, tokens) = start(stage, tenants).await?;
    let api = one.peer.api();
    let in_a_round = (claims / 200).max(1000);
    one.stub.offer_blocks(seed, claims + 2 * ROUNDS * in_a_round).await?;
    let began = Instant::now();
    let mut reads = Vec::new();
    // A tenth has outgrown the store's buffers already, so what follows shows the effect of the size alone.
    for part in [0..tenants.div_ceil(10), tenants.div_ceil(10)..tenants] {
        let fill = |number| fill(api, seed, number, &tokens[number as usize]);
        stream::iter(part).map(Ok).try_for_each_concurrent(16, fill).await?;
        until_idle(&mut one.daemon).await?;
        reads.push(time_reads(api, &tokens[0]).await?);
    }
    let filled = began.elapsed().as_secs_f64();
    let listed = call(api, "GET /tenants", None, "").await?;
    let charged = format!("\"pins\":{PINS_OF_A_TENANT},\"bytes\":{},", 16 * PINS_OF_A_TENANT);
    ensure!(listed.matches(&charged).count() as u64 == tenants, "not all tenants are charged for their pins");
    let peak = procfs::peak_mib(one.daemon.id())?;
    results.note(
        side,
        &format!(
            "{tenants} tenants, {claims} claims pinned and charged in {filled:.0} s, RSS peak {peak:.0} MiB"
        ),
    );

    let among_a_tenth = reads[0];
    let among_all = reads[1];
    for (figure, place) in [(Figure::TenantListing, 0), (Figure::TenantUsage, 1)] {
        results.record(side, figure, among_all[place] / among_a_tenth[place]);
    }
    let [listing, usage] = among_all.map(|seconds| seconds * 1e3);
    results.note(side, &format!("among all: listing {listing:.2} ms, usage {usage:.2} ms"));
    let began = Instant::now();
    call(api, "POST /tenants/another", None, "").await?;
    results.note(side, &format!("one more tenant: {:.0?}", began.elapsed()));
    one.stub.set_delay(stage.settings.delay).await?;
    for round in 0..ROUNDS {
        let first = claims + 2 * round * in_a_round;
        let load = stage.load(&one.peer, 16).of_pins(first..first + in_a_round);
        let plain = cost(&mut one, load.clone()).await?;
        let own =
            cost(&mut one, Load { first: first + in_a_round, token: tokens.last().cloned(), ..load }).await?;
        results.record(side, Figure::TenantPinTime, own[0] / plain[0]);
        results.record(side, Figure::TenantPinCpu, own[1] / plain[1]);
        results.note(
            side,
            &format!(
                "{in_a_round} pins, seconds to the last ack and of CPU: plain {plain:.2?}, tenant {own:.2?}"
            ),
        );
    }
    one.daemon.stop().await
}
