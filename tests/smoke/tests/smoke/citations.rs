//! Checks that links in Markdown pages, and citations of the manual in code comments, point to existing
//! headings.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Component, Path, PathBuf},
};

/// Code cites a page by its path below `docs`, which begins with one of these folders.
const FOLDERS: [&str; 3] = ["guides/", "reference/", "internals/"];

fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Recursively reads the text files under `folder` into `found`, keyed by path.
fn texts(folder: &Path, found: &mut BTreeMap<PathBuf, String>) {
    for entry in fs::read_dir(top().join(folder)).unwrap() {
        let entry = entry.unwrap();
        let path = folder.join(entry.file_name());
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if entry.file_type().unwrap().is_dir() {
            if name != "target" && name != "node_modules" && !name.starts_with('.') {
                texts(&path, found);
            }
        } else if [".rs", ".toml", ".md", ".sh"].iter().any(|end| name.ends_with(end)) {
            found.insert(path, fs::read_to_string(entry.path()).unwrap());
        }
    }
}

/// Returns the anchors of a page's headings, formed as GitHub does.
fn anchors(page: &str) -> BTreeSet<String> {
    let headings = page.lines().filter_map(|line| line.strip_prefix('#'));
    let anchor = |heading: &str| {
        let kept = heading
            .trim_start_matches('#')
            .trim()
            .chars()
            .filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().to_lowercase().replace(' ', "-")
    };
    headings.map(anchor).collect()
}

/// For each occurrence of `start` in `text`, yields the following run of characters that satisfy `belongs`.
fn after<'a>(text: &'a str, start: &'a str, belongs: fn(char) -> bool) -> impl Iterator<Item = &'a str> {
    text.match_indices(start).map(move |(at, _)| {
        let rest = &text[at + start.len()..];
        rest.split(|c| !belongs(c)).next().unwrap_or("").trim_end_matches('.')
    })
}

/// Resolves `.` and `..` in a path.
fn plain(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut plain, part| {
        match part {
            Component::ParentDir => _ = plain.pop(),
            Component::CurDir => {}
            part => plain.push(part),
        }
        plain
    })
}

#[test]
fn every_citation_and_link_has_a_target() {
    let mut found = BTreeMap::new();
    texts(Path::new(""), &mut found);
    let pages: BTreeMap<PathBuf, BTreeSet<String>> = found
        .iter()
        .filter(|(path, _)| path.extension().is_some_and(|end| end == "md"))
        .map(|(path, text)| (path.clone(), anchors(text)))
        .collect();
    let mut cited = 0;
    let mut wrong = Vec::new();
    for (path, text) in &found {
        let folder = path.parent().unwrap();
        let mut links: Vec<(PathBuf, &str)> = Vec::new();
        if path.extension().is_some_and(|end| end == "md") {
            links.extend(after(text, "](", |c| c != ')').map(|link| (folder.to_owned(), link)));
        } else {
            let belongs = |c: char| c.is_ascii_alphanumeric() || "-_.#/".contains(c);
            for folder in FOLDERS {
                let pages = after(text, folder, belongs).filter(|link| link.contains(".md"));
                links.extend(pages.map(|link| (Path::new("docs").join(folder), link)));
            }
            cited += links.len();
        }
        for (from, link) in links.into_iter().filter(|(_, link)| !link.contains("://")) {
            let (page, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if page.is_empty() { path.clone() } else { plain(&from.join(page)) };
            let leads = match pages.get(&target) {
                Some(anchors) => anchor.is_empty() || anchors.contains(anchor),
                None => anchor.is_empty() && top().join(&target).exists(),
            };
            if !leads {
                wrong.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(cited > 200, "only {cited} citations were found");
    assert!(wrong.is_empty(), "these links have no target:\n{}", wrong.join("\n"));
}
