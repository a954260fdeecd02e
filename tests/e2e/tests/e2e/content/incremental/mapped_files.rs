//! A write through a memory map reaches the next upload.

use super::Site;
use cluster_testkit::peer::Holder::Node;
use std::{
    io::{BufRead, BufReader, Write},
    process::{Command, Stdio},
};

/// Writes each line of its input to the same page of a file, and answers with an empty line.
const DATABASE: &str = "import mmap, sys
file = open(sys.argv[1], 'r+b')
pages = mmap.mmap(file.fileno(), 0)
for line in sys.stdin.buffer:
    pages[:len(line)] = line
    print(flush=True)";

#[test]
fn a_second_write_to_a_dirty_page_is_uploaded() {
    let site = Site::start(&[Node], &[]);
    let mut python = Command::new("python3");
    python.args(["-c", DATABASE]).arg(site.peer().path("tree/b/large"));
    let mut database = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut answers = BufReader::new(database.stdout.take().unwrap()).lines();
    for day in ["monday", "tuesday"] {
        writeln!(database.stdin.as_mut().unwrap(), "{day}").unwrap();
        answers.next().unwrap().unwrap();
        let root = site.ctl("add -rQ tree").ok();
        site.assert_stored(&[site.peer()], &root, "/b/large", "tree/b/large");
    }
    // Waiting closes its input.
    assert!(database.wait().unwrap().success());
}
