//! Recognises the paths that stand for a stream of this process, such as `/dev/stdin` and what `<(command)` becomes.

use std::{fs, path::Path};

/// No system follows more links in a row.
const LINKS: usize = 40;

/// Returns whether `path` is, or leads by symbolic links to, an open file descriptor.
pub(crate) fn is_descriptor(path: &Path) -> bool {
    let follow = |link: &std::path::PathBuf| Some(link.parent()?.join(fs::read_link(link).ok()?));
    let mut steps = std::iter::successors(std::path::absolute(path).ok(), follow).take(LINKS);
    steps.any(|step| {
        let folder = step.parent().and_then(|folder| folder.canonicalize().ok());
        folder.is_some_and(|folder| {
            folder == Path::new("/dev/fd") || (folder.starts_with("/proc") && folder.ends_with("fd"))
        })
    })
}
