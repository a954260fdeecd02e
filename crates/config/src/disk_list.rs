//! Reads lists of disks as people write them for other stores and in shells (reference/disks.md).
//!
//! A missing folder is created, so a list that was taken for one name would put all content on the system's disk.
//! The file system is asked only about ambiguous names: `doctor` must be able to load the configuration while a disk hangs.

use crate::{Config, Environment, document::Document, environment::user_home, mistake::quote};
use cluster_core::disk::{KNOWN_DISKS_FILE, NodeDisk};
use std::{
    fs,
    path::{Path, PathBuf},
    str::FromStr,
};

const MAX_DISKS: usize = 1024;

/// The disks that one text names. A relative path begins at the working directory.
#[derive(Debug, Clone)]
pub struct DiskList(pub Vec<NodeDisk>);

impl FromStr for DiskList {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        expand(text, Path::new("."), String::new, user_home(&Environment::process()).as_deref()).map(Self)
    }
}

impl Document {
    /// Expands the lists and the `~` in the folders of the embedded node.
    pub(crate) fn expand_disks(&mut self, config: &mut Config, base: &Path) {
        let Some(node) = &mut config.embedded else { return };
        let home = self.home.clone();
        if node.folder.to_string_lossy().starts_with('~') && !base.join(&node.folder).exists() {
            match below_home(&node.folder, home.as_deref()) {
                Ok(folder) => node.folder = folder,
                Err(expected) => self.reject(
                    "ipfs_connector.embedded.folder",
                    quote(&node.folder.to_string_lossy()),
                    expected,
                ),
            }
        }
        let known = || fs::read_to_string(base.join(&node.folder).join(KNOWN_DISKS_FILE)).unwrap_or_default();
        for text in std::mem::take(&mut node.disks).iter().map(NodeDisk::to_string) {
            match expand(&text, base, known, home.as_deref()) {
                Ok(disks) => node.disks.extend(disks),
                Err(expected) => self.reject("ipfs_connector.embedded.disks", quote(&text), expected),
            }
        }
    }
}

/// A folder that exists is taken as it is written: an earlier release may have created it, and put content there. So is one
/// in `known`, the text of the node's [`KNOWN_DISKS_FILE`]: that disk is only unplugged.
fn expand(
    text: &str,
    base: &Path,
    known: impl Fn() -> String,
    home: Option<&Path>,
) -> Result<Vec<NodeDisk>, &'static str> {
    let existing = |text: &str| {
        let disk = text.parse::<NodeDisk>().ok()?;
        if !disk.folder.to_string_lossy().contains(|letter| letter == '~' || is_suspect(letter)) {
            return Some(disk);
        }
        let folder = std::path::absolute(base.join(&disk.folder)).ok()?;
        let is_known =
            known().lines().filter_map(|line| line.splitn(4, ' ').nth(3)).any(|it| folder == Path::new(it));
        (is_known || folder.exists()).then_some(disk)
    };
    if let Some(disk) = existing(text) {
        return Ok(vec![disk]);
    }
    let mut open = Vec::from_iter(split(text).into_iter().rev().map(str::to_owned));
    let mut disks = Vec::new();
    while let Some(text) = open.pop() {
        if let Some(disk) = existing(&text) {
            disks.push(disk);
        } else if let Some(alternatives) = expand_braces(&text) {
            open.extend(alternatives.into_iter().rev());
        } else {
            let disk: NodeDisk = text.parse()?;
            let folder = below_home(&disk.folder, home)?;
            check_is_one_folder(&folder, base)?;
            disks.push(NodeDisk { folder, ..disk });
        }
        if open.len() + disks.len() > MAX_DISKS {
            return Err("at most 1,024 disks");
        }
    }
    if disks.is_empty() { Err("a folder") } else { Ok(disks) }
}

/// Splits outside of braces, at separators that an absolute path or the end follows.
fn split(text: &str) -> Vec<&str> {
    let is_separator = |letter: char| letter.is_whitespace() || ",;:".contains(letter);
    let mut parts = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    for (at, letter) in
        text.char_indices().filter(|(_, letter)| is_separator(*letter) || "{}".contains(*letter))
    {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        let rest = text[at..].trim_start_matches(is_separator);
        if at >= start
            && depth == 0
            && is_separator(letter)
            && (rest.is_empty() || rest.starts_with(['/', '~']))
        {
            parts.push(&text[start..at]);
            start = text.len() - rest.len();
        }
    }
    parts.into_iter().chain([&text[start..]]).filter(|part| !part.is_empty()).collect()
}

/// Expands the first `{a,b}`, `{1..4}` or, as MinIO writes it, `{1...4}`. `{01..12}` keeps its zeros, and `{b..e}` counts letters.
fn expand_braces(text: &str) -> Option<Vec<String>> {
    let (before, rest) = text.split_once('{').filter(|(before, _)| !before.ends_with('$'))?;
    let (inside, after) = rest.split_once('}').filter(|(inside, _)| !inside.contains('{'))?;
    let middles = match inside.split_once("...").or_else(|| inside.split_once("..")) {
        None => inside.contains(',').then(|| inside.split(',').map(|one| one.trim().to_owned()).collect())?,
        Some((first, last)) => match (first.parse::<u32>(), last.parse::<u32>()) {
            (Ok(from), Ok(to)) => {
                let width = if first.starts_with('0') { first.len() } else { 0 };
                Vec::from_iter((from..=to).take(MAX_DISKS + 1).map(|number| format!("{number:0width$}")))
            }
            _ => (first.parse::<char>().ok()?..=last.parse().ok()?)
                .take(MAX_DISKS + 1)
                .map(String::from)
                .collect(),
        },
    };
    (!middles.is_empty()).then(|| middles.iter().map(|middle| format!("{before}{middle}{after}")).collect())
}

fn below_home(folder: &Path, home: Option<&Path>) -> Result<PathBuf, &'static str> {
    match (folder.strip_prefix("~"), home) {
        (Ok(rest), Some(home)) => Ok(home.join(rest)),
        _ if folder.to_string_lossy().starts_with('~') => Err("a whole path: this home folder is not known"),
        _ => Ok(folder.to_owned()),
    }
}

fn is_suspect(letter: char) -> bool {
    ",;:|{}[]*?$\"'".contains(letter) || letter.is_whitespace()
}

/// Looks at the part of `folder` that would be created.
fn check_is_one_folder(folder: &Path, base: &Path) -> Result<(), &'static str> {
    let missing =
        folder.ancestors().take_while(|above| !base.join(above).exists()).filter_map(Path::file_name);
    if folder.to_string_lossy().contains(is_suspect)
        && missing.into_iter().any(|name| name.to_string_lossy().contains(is_suspect))
    {
        return Err(
            "whole paths, such as /mnt/a,/mnt/b or /mnt/disk{1..4}: this may be a list or a pattern, or one folder \
                    that does not exist. If it is one folder, create it first",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(text: &str, base: &Path) -> Result<String, &'static str> {
        let disks = expand(
            text,
            base,
            || "01 in-use mount /media/My Disk/ipfs\n".to_owned(),
            Some(Path::new("/home/me")),
        )?;
        Ok(Vec::from_iter(disks.iter().map(NodeDisk::to_string)).join("|"))
    }

    #[test]
    fn lists_are_taken_apart_or_refused() {
        let base = tempfile::tempdir().unwrap();
        for (text, disks) in [
            ("/mnt/a,/mnt/b", "/mnt/a|/mnt/b"),
            ("/mnt/a=1.5TB, /mnt/b=4T,", "/mnt/a=1500GB|/mnt/b=4TB"),
            ("/mnt/a /mnt/b:/mnt/c;~/d\r\n", "/mnt/a|/mnt/b|/mnt/c|/home/me/d"),
            ("/mnt/disk{1...3}/ipfs=2TB", "/mnt/disk1/ipfs=2TB|/mnt/disk2/ipfs=2TB|/mnt/disk3/ipfs=2TB"),
            ("/mnt/{09..10}{a,b} /mnt/sd{b..c}", "/mnt/09a|/mnt/09b|/mnt/10a|/mnt/10b|/mnt/sdb|/mnt/sdc"),
            ("{/mnt/a,/mnt/b}", "/mnt/a|/mnt/b"),
            ("/media/My Disk/ipfs=4 TB", "/media/My Disk/ipfs=4TB"),
            ("disk1", "disk1"),
        ] {
            assert_eq!(expanded(text, base.path()).as_deref(), Ok(disks));
        }
        for text in [
            "a,b",
            "a b",
            "/mnt/a,b",
            "/mnt/a b",
            "/mnt/a:b",
            "/mnt/disk[1-4]",
            "[\"/mnt/a\"]",
            "/mnt/disk*",
            "/mnt/{3..1}",
            "/mnt/{a",
            "${HOME}/a",
            "~you/a",
            "/{1..9999}",
            ",",
        ] {
            assert!(expanded(text, base.path()).is_err(), "{text}");
        }
    }

    #[test]
    fn a_folder_that_exists_keeps_its_name() {
        let base = tempfile::tempdir().unwrap();
        for name in ["~/disk", "a,/b", "disk{1...2}", "my disk"] {
            std::fs::create_dir_all(base.path().join(name)).unwrap();
            assert_eq!(expanded(name, base.path()).as_deref(), Ok(name));
        }
    }
}
