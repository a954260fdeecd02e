//! Runs the conformance cases that specify their own settings, each against a dedicated peer.

use super::case::{Case, Player, Settings, Stage};
use anyhow::{Context, Result, ensure};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::random_secret,
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::TestPeer,
    ports::free_ports,
};
use std::{collections::BTreeMap, fs, path::Path, sync::Arc};
use tokio::{runtime::Handle, sync::Semaphore, task::JoinSet};

/// How many cases run at the same time.
const AT_ONCE: usize = 4;

/// Maps the path of a Kubo RPC call to the mock's [`Endpoint`].
pub(crate) fn endpoint(path: &str) -> Endpoint {
    match path {
        "id" => Endpoint::Id,
        "pin/add" => Endpoint::PinAdd,
        "pin/rm" => Endpoint::PinRm,
        "pin/ls" => Endpoint::PinLs,
        "repo/stat" => Endpoint::RepoStat,
        "repo/gc" => Endpoint::RepoGc,
        "swarm/connect" => Endpoint::SwarmConnect,
        "swarm/peers" => Endpoint::SwarmPeers,
        "resolve" => Endpoint::Resolve,
        other => panic!("add the call {other} to `endpoint`"),
    }
}

/// Runs cases in parallel and reports all failures.
pub(crate) async fn run_all(cases: Vec<Case>) {
    let places = Arc::new(Semaphore::new(AT_ONCE));
    let mut running = JoinSet::new();
    for case in cases {
        let places = Arc::clone(&places);
        running.spawn(async move {
            let _place = places.acquire_owned().await.unwrap();
            let row = case.row.clone();
            let handle = Handle::current();
            let done = tokio::task::spawn_blocking(move || run(&case, &handle)).await;
            match done {
                Ok(Ok(())) => None,
                Ok(Err(error)) => Some(format!("row \"{row}\": {error:#}")),
                Err(panic) => Some(match panic.into_panic().downcast::<String>() {
                    Ok(text) => *text,
                    Err(_) => format!("row \"{row}\" panicked"),
                }),
            }
        });
    }
    let mut failed = Vec::new();
    while let Some(done) = running.join_next().await {
        failed.extend(done.unwrap());
    }
    assert!(failed.is_empty(), "{} failed:\n{}", failed.len(), failed.join("\n----\n"));
}

fn run(case: &Case, runtime: &Handle) -> Result<()> {
    let settings = [Some(&case.peer), case.other.as_ref()];
    ensure!(!case.steps.is_empty() || !case.peer.refused.is_empty(), "the case has no steps");
    let secret = random_secret()?;
    let free: Vec<u16> = free_ports::<2>()?.into_iter().collect();
    let mut names = BTreeMap::from([
        ("free".to_owned(), free[0].to_string()),
        ("free2".to_owned(), free[1].to_string()),
        ("secret".to_owned(), secret.clone()),
    ]);
    for number in 1..=5 {
        names.insert(format!("cid{number}"), made_up_cid(number)?.to_string());
    }
    let mut stage = Stage { names, ..Stage::default() };
    let mut made = Vec::new();
    for (name, settings) in ["peer", "other"].into_iter().zip(settings) {
        let Some(settings) = settings else { continue };
        let one = make(settings, &secret, &stage, runtime)?;
        stage.names.insert(name.to_owned(), one.peer.id().to_owned());
        stage.names.insert(format!("{name}_address"), one.peer.swarm_address().to_owned());
        made.push(one);
    }
    let mut made = made.into_iter().zip([&case.peer, case.other.as_ref().unwrap_or(&case.peer)]);
    let (mut first, settings) = made.next().context("no peer")?;
    let mut second = made.next();
    apply(settings, first.peer.base(), &stage)?;
    if !settings.refused.is_empty() {
        let error = first.peer.start().err().context("the peer starts, but must refuse")?.to_string();
        for part in &settings.refused {
            let part = stage.fill(part);
            ensure!(error.contains(&part), "{part:?} is missing: {error}");
        }
        return Ok(());
    }
    if !settings.stopped {
        first.peer.start()?;
    }
    if let Some((other, settings)) = &mut second {
        apply(settings, other.peer.base(), &stage)?;
        if !settings.alone {
            other.peer.join(&[first.peer.swarm_address()]);
        }
        if !settings.stopped {
            other.peer.start()?;
        }
    }
    stage.peer = Some(Player { service: &mut first.peer, mock: Some(&first.ipfs) });
    stage.other =
        second.as_mut().map(|(other, _)| Player { service: &mut other.peer, mock: Some(&other.ipfs) });
    stage.run(case);
    Ok(())
}

/// Initializes a peer's folder and starts a mock IPFS daemon for it.
fn make(
    settings: &Settings,
    secret: &str,
    stage: &Stage<'_>,
    runtime: &Handle,
) -> Result<TestPeer<MockKubo>> {
    let mock = runtime.block_on(MockKubo::start())?;
    if let Some(id) = &settings.ipfs_id {
        let answer = format!(r#"{{"ID":"{id}","Addresses":["/ip4/127.0.0.1/tcp/4001/p2p/{id}"]}}"#);
        mock.script(Endpoint::Id, Script { end: End::Status(200, answer.into_bytes()), ..Script::default() });
    }
    for path in &settings.mute {
        mock.script(endpoint(path), Script { end: End::Hang, ..Script::default() });
    }
    for path in &settings.broken {
        mock.script(endpoint(path), Script { end: End::Error("on purpose".to_owned()), ..Script::default() });
    }
    let filled = Vec::from_iter(settings.variables.iter().map(|(name, value)| (name, stage.fill(value))));
    let mut variables = vec![("CLUSTER_SECRET", secret)];
    variables.extend(filled.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let mut one =
        TestPeer::new(settings.consensus.clone().map_or("crdt", |name| name.leak()), mock, &variables)?;
    let arguments: Vec<String> = settings.arguments.iter().map(|word| stage.fill(word)).collect();
    one.peer.set_arguments(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    Ok(one)
}

/// Writes values into a peer's `service.toml`.
fn apply(settings: &Settings, base: &Path, stage: &Stage<'_>) -> Result<()> {
    let path = base.join("service.toml");
    let mut root: toml::Table = toml::from_str(&fs::read_to_string(&path)?)?;
    for (key, value) in &settings.set {
        let mut words: Vec<&str> = key.split('.').collect();
        let last = words.pop().context("an empty key")?;
        let mut table = &mut root;
        for word in words {
            let entry = table.entry(word).or_insert_with(|| toml::Value::Table(toml::Table::new()));
            table = entry.as_table_mut().with_context(|| format!("{word} in {key} is not a table"))?;
        }
        table.insert(last.to_owned(), stage.fill_value(value));
    }
    Ok(fs::write(&path, toml::to_string(&root)?)?)
}
