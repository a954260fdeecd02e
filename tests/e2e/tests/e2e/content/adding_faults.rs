//! Adds files while receiving peers or their IPFS daemons are killed and garbage collection runs. Every acknowledged
//! file must be complete on the requested number of peers, and nothing else may be pinned.

use cluster_testkit::{
    cluster::{Cluster, pinset},
    dice::Dice,
    kubo::Kubo,
    programs::Programs,
    service::Service,
};
use std::{
    collections::BTreeMap,
    fs,
    process::{Child, Command, Output, Stdio},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// The number of peers that must have received the content for an add to succeed.
const COPIES: usize = 2;

/// Maximum delay from the start of an add to the kill, in milliseconds. Most adds take a few hundred milliseconds.
const HIT_WITHIN: u64 = 600;

const ENVIRONMENT: [(&str, &str); 1] = [("CLUSTER_MONITORPINGINTERVAL", "500ms")];

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_adds_survive_kills_and_garbage_collection() {
    adds_survive(3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn two_hundred_acknowledged_adds_survive() {
    adds_survive(200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_ends_before_it_has_stored_the_blocks_is_no_copy() {
    let mut cluster = Cluster::with_kubos(COPIES, &ENVIRONMENT).await.unwrap();
    let file = cluster.members[0].path("content");
    fs::write(&file, "content").unwrap();
    for end in [Service::kill, Service::stop] {
        cluster.until_all_can_allocate().await.unwrap();
        let kept = cluster.members[1].peer.base().join("kept-blocks");
        let uploads = || fs::read_dir(&kept).map_or(0, Iterator::count);
        let before = uploads();
        cluster.members[1].ipfs.pause().unwrap();
        let add = start_add(&cluster, file.to_str().unwrap());
        // The peer records a small upload when it has received all of it.
        cluster
            .converge("the blocks arrive", async |_| Ok((uploads() > before, String::new())))
            .await
            .unwrap();
        end(&mut cluster.members[1].peer).unwrap();
        let error = root(&add.wait_with_output().unwrap()).unwrap_err();
        assert!(error.contains("failed to put block on all destinations"), "{error}");
        assert_eq!(pinset(&cluster.members[0].client).await.unwrap(), BTreeMap::new());
        cluster.members[1].ipfs.resume().unwrap();
        cluster.members[1].start_again().unwrap();
    }
}

async fn adds_survive(adds: u64) {
    let mut cluster = Cluster::with_kubos(3, &ENVIRONMENT).await.unwrap();
    let seed = u64::from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().subsec_nanos());
    println!("seed {seed}");
    let mut dice = Dice::new(seed);
    let mut acknowledged = BTreeMap::new();
    let mut failed = Vec::new();
    let enough = adds.div_ceil(4) as usize;
    for number in 0..adds + 8 {
        // A kill may fail an add, so a few adds can all fail by chance.
        if number >= adds && acknowledged.len() >= enough {
            break;
        }
        // Otherwise the add could be refused before it sends a block, and the kill would test nothing.
        cluster.until_all_can_allocate().await.unwrap();
        let content: Vec<u8> = (0..1500 + dice.below(3000)).flat_map(|_| dice.bytes::<1024>()).collect();
        let file = cluster.members[0].path("content");
        fs::write(&file, &content).unwrap();
        let victim = 1 + dice.index(2);
        let hits_daemon = dice.chance(50);
        let pause = Duration::from_millis(dice.below(HIT_WITHIN));
        let add = start_add(&cluster, file.to_str().unwrap());
        let stop = AtomicBool::new(false);
        let output = thread::scope(|scope| {
            for member in &cluster.members {
                scope.spawn(|| {
                    while !stop.load(Relaxed) {
                        // While the daemon is down, `ipfs repo gc` works directly on the repository.
                        let _ = member.ipfs.ipfs(&["repo", "gc", "--quiet"]);
                    }
                });
            }
            let output = scope.spawn(|| add.wait_with_output().unwrap());
            thread::sleep(pause);
            let pid = match hits_daemon {
                true => cluster.members[victim].ipfs.pid(),
                false => cluster.members[victim].peer.pid(),
            };
            kill(pid.unwrap());
            let output = output.join().unwrap();
            stop.store(true, Relaxed);
            output
        });
        let member = &mut cluster.members[victim];
        if hits_daemon {
            member.ipfs.restart().unwrap();
        } else {
            member.peer.kill().unwrap();
            cluster.members[victim].start_again().unwrap();
        }
        match root(&output) {
            Ok(root) => {
                let holders = holders(&cluster, &root, &content);
                assert!(holders >= COPIES, "add {number}: {root} is whole on {holders} peers");
                acknowledged.insert(root, content);
            }
            Err(error) => failed.push(error),
        }
    }
    println!("{} adds succeeded, {} failed: {failed:#?}", acknowledged.len(), failed.len());
    assert!(acknowledged.len() >= enough, "too few adds succeeded to prove anything");

    // Every acknowledged file is still there, and no failed add has left a pin.
    cluster.until_all_see(3).await.unwrap();
    for member in &cluster.members {
        member.ipfs.ipfs(&["repo", "gc", "--quiet"]).unwrap();
    }
    for (root, content) in &acknowledged {
        assert!(holders(&cluster, root, content) >= COPIES, "{root} was lost");
    }
    cluster
        .converge("only what was acknowledged is pinned", async |member| {
            let pins: Vec<String> = pinset(&member.client).await?.into_keys().collect();
            Ok((pins.iter().eq(acknowledged.keys()), format!("{pins:?}")))
        })
        .await
        .unwrap();
}

fn start_add(cluster: &Cluster<Kubo>, file: &str) -> Child {
    let program = Programs::build().unwrap().ctl;
    let mut command = Command::new(program);
    command.args(["--host", cluster.members[0].peer.rest(), "add", "-Q"]);
    command.args(["--replication-min", &COPIES.to_string(), "--replication-max", "3", file]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Returns the root CID printed by `cluster-ctl add`, or all that it printed if it failed.
fn root(output: &Output) -> Result<String, String> {
    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if output.status.success() { Ok(printed.trim().to_owned()) } else { Err(format!("{printed}{errors}")) }
}

/// Counts the peers whose IPFS daemon holds the complete file.
fn holders(cluster: &Cluster<Kubo>, root: &str, content: &[u8]) -> usize {
    let has_it = |daemon: &Kubo| daemon.read_offline(root).is_ok_and(|found| found == content);
    cluster.members.iter().filter(|member| has_it(&member.ipfs)).count()
}

fn kill(pid: u32) {
    assert!(Command::new("kill").args(["-9", &pid.to_string()]).status().unwrap().success());
}
