//! What a comparison with Kubo does not show.

use crate::{Format, Node, Tree, memory::Memory, node::Entry, shard};
use cluster_core::ports::datastore::Durability::Flushed;
use cluster_unixfs::{Link, node::Kind};

fn file() -> Node {
    Node::leaf("content".into(), Format::Version0, true)
}

#[tokio::test]
async fn a_change_among_100_000_entries_costs_the_depth_of_its_path() {
    let memory = Memory::default();
    let mut tree = Tree::lock(memory.dag()).await.unwrap();
    let link = tree.dag.add_node(file());
    let entry = Entry::new(&[], &link);
    let entries = (0..100_000).map(|number| entry.renamed(format!("{number}"))).collect();
    let folder = shard::of(&mut tree.dag, entries, Format::Version0).unwrap();
    let folder = tree.dag.add_node(folder);
    tree.insert(&"/big".parse().unwrap(), folder, None).await.unwrap();
    let before = tree.commit(Flushed).await.unwrap();
    let mut after = None;
    let mut most = [0, 0];
    for number in 99_980..100_020 {
        for link in if number < 100_000 { [None, Some(link)] } else { [Some(link), None] } {
            memory.0.lock().cost = [0, 0];
            let mut tree = Tree::lock(memory.dag()).await.unwrap();
            tree.set(&format!("/big/{number}").parse().unwrap(), link, None).await.unwrap();
            after = tree.commit(Flushed).await.ok();
            most = [0, 1].map(|kind| most[kind].max(memory.0.lock().cost[kind]));
        }
    }
    println!("most blocks read and written: {most:?}");
    // The top folder, and up to four shards.
    assert!(most.iter().all(|count| *count <= 5));
    assert_eq!(after, Some(before));
}

#[tokio::test]
async fn charged_content_cannot_hide_its_size_behind_a_true_link() {
    let mut dag = Memory::default().dag();
    let cid = dag.add_node(file()).cid;
    let entries = [(b"a", 100), (b"b", 1), (b"c", 100)]
        .map(|(name, cumulative_size)| Entry::new(name, &Link { cid, cumulative_size }));
    let folder =
        dag.add_node(Node { entries: entries.into(), ..Node::empty(Kind::Folder, Format::Version0) });
    assert!(dag.fetch(&folder.cid, false).await.is_ok());
    assert!(
        dag.fetch(&folder.cid, true).await.unwrap_err().to_string().contains("larger than its links say")
    );
}
