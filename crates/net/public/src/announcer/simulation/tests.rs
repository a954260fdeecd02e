use super::*;
use cluster_datastore::{FjallStore, MemoryStore};

fn in_memory() -> Arc<AnnouncedKeys> {
    Arc::new(AnnouncedKeys::open(Arc::new(MemoryStore::new())).unwrap())
}

#[tokio::test(start_paused = true)]
async fn every_key_is_renewed_in_time_across_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Arc::new(FjallStore::open_with_whole_keys(folder.path(), 16 << 20).unwrap()) as _;
    renew_across_a_restart(300, 2000, open).await;
}

#[tokio::test(start_paused = true)]
async fn keys_arrive_on_a_tiny_network_and_on_one_with_an_empty_half() {
    for world in [World::new(5, WATCHED, |_| true), World::new(60, WATCHED, |key| key.0 >> 127 == 1)] {
        world.run(&in_memory(), Denylist::default(), HOUR / 4).await;
        world.assert_watched_keys_arrived();
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_root_overtakes_the_backlog() {
    let world = World::new(4000, 3000, |_| true);
    let keys = in_memory();
    let pinning = async {
        sleep(Duration::from_secs(30)).await;
        world.node.0.store(3001, Relaxed);
        keys.on_pinned(&cid(3000));
        assert_eq!(keys.backlog(UnixMillis(0)).new_roots, 1);
    };
    tokio::join!(world.run(&keys, Denylist::default(), Duration::from_secs(70)), pinning);
    let backlog = keys.backlog(UnixMillis(0));
    assert!(
        world.last[3000].load(Relaxed) > 0 && backlog.new_roots == 0 && backlog.new_blocks > 0,
        "{backlog:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn blocks_that_are_denied_or_gone_are_not_announced() {
    let world = World::new(5, 3, |_| true);
    let keys = in_memory();
    keys.on_stored(&[cid(3)]);
    world.run(&keys, Denylist::of(&format!("/ipfs/{}", cid(1))), 21 * HOUR).await;
    let announced: Vec<_> = world.last.iter().map(|last| last.load(Relaxed) > 0).collect();
    assert_eq!((announced, keys.backlog(UnixMillis(0)).keys), (vec![true, false, true, false], 3));
}

#[tokio::test(start_paused = true)]
async fn dead_servers_do_not_hold_up_new_keys_on_a_large_network() {
    let world = World::new(4000, 10_000, |_| true);
    let keys = in_memory();
    world.run(&keys, Denylist::default(), Duration::from_mins(5)).await;
    assert_eq!(world.last.iter().filter(|last| last.load(Relaxed) > 0).count(), 10_000);
    world.assert_watched_keys_arrived();
}
