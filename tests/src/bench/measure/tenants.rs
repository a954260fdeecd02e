//! Fills one peer with tenants and their claims. Measures a tenant's pin beside a plain one, and whether the other tenants slow
//! down its listing and its usage.

use crate::bench::connection::{Connection, bearer};
use crate::bench::figures::{Figure, Results};
use crate::bench::load::{Load, Until};
use crate::bench::median::median;
use crate::bench::procfs;
use crate::bench::stage::{RunningPeer, Stage, until_idle};
use crate::cids;
use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const PINS_OF_A_TENANT: u64 = 100;
const ROUNDS: u64 = 3;
const READS: usize = 200;

async fn call(api: SocketAddr, request: &str, token: Option<&str>, body: &str) -> Result<String> {
    let (token, length) = (bearer(token), body.len());
    let bytes =
        format!("{request} HTTP/1.1\r\nHost: 127.0.0.1\r\n{token}Content-Length: {length}\r\n\r\n{body}");
    let (status, answer) = Connection::open(api, 64 << 10).await?.fetch(bytes.as_bytes()).await?;
    let answer = String::from_utf8(answer)?;
    ensure!(status == 200, "{request}: {status}: {answer}");
    Ok(answer)
}

/// Returns the tenant's token.
async fn create(api: SocketAddr, number: u64) -> Result<String> {
    let limits = json!({"max_bytes": 1_u64 << 40, "max_pins": 1 << 30}).to_string();
    call(api, &format!("POST /tenants/t{number}"), None, &limits).await?;
    let made = call(api, &format!("POST /tenants/t{number}/tokens/bench?scope=read,pin"), None, "").await?;
    Ok(serde_json::from_str::<Value>(&made)?["token"].as_str().context("no token")?.to_owned())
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
        *seconds = median(&times).context("no samples were taken")?;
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
    let (side, seed, tenants) =
        (stage.suite.side, stage.settings.seed, (stage.settings.pins() / PINS_OF_A_TENANT).max(2));
    let (claims, mut one) = (tenants * PINS_OF_A_TENANT, stage.fresh().await?);
    let (api, in_a_round) = (one.peer.api(), (claims / 50).max(1000));
    one.stub.set_delay(stage.settings.drain_delay).await?;
    one.stub.offer_blocks(seed, claims + 2 * ROUNDS * in_a_round).await?;
    let mut tokens = vec![create(api, 0).await?];
    fill(api, seed, 0, &tokens[0]).await?;
    until_idle(&mut one.daemon).await?;
    let alone = time_reads(api, &tokens[0]).await?;

    let began = Instant::now();
    for number in 1..tenants {
        tokens.push(create(api, number).await?);
    }
    let created = began.elapsed().as_secs_f64();
    let others = stream::iter((0..).zip(&tokens).skip(1)).map(Ok);
    others.try_for_each_concurrent(16, |(number, token)| fill(api, seed, number, token)).await?;
    let filled = (until_idle(&mut one.daemon).await? - began).as_secs_f64() - created;
    let listed = call(api, "GET /tenants", None, "").await?;
    let charged = format!("\"pins\":{PINS_OF_A_TENANT},\"bytes\":{},", 16 * PINS_OF_A_TENANT);
    ensure!(listed.matches(&charged).count() as u64 == tenants, "not all tenants are charged for their pins");
    let peak = procfs::peak_mib(one.daemon.id())?;
    results.note(side, &format!("{tenants} tenants in {created:.0} s, {claims} claims pinned and charged in {filled:.0} s, RSS peak {peak:.0} MiB"));

    let among_all = time_reads(api, &tokens[0]).await?;
    for (figure, place) in [(Figure::TenantListing, 0), (Figure::TenantUsage, 1)] {
        results.record(side, figure, among_all[place] / alone[place]);
    }
    let [listing, usage] = among_all.map(|seconds| seconds * 1e3);
    results.note(side, &format!("among all: listing {listing:.2} ms, usage {usage:.2} ms"));
    for round in 0..ROUNDS {
        let (first, until) = (claims + 2 * round * in_a_round, Until::Count(in_a_round));
        let load = Load { first, until, warm_up: Duration::ZERO, ..stage.load(&one.peer, 16) };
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
