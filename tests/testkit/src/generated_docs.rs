//! Keeps the tables of the manual equal to the code.

use std::{collections::BTreeSet, env, fs, path::Path};

const END: &str = "<!-- end of generated -->";

/// Returns `page` with each text between `<!-- generated: <its name> -->` and `<!-- end of generated -->`.
#[allow(clippy::unwrap_used, reason = "a panic fails the test")]
pub fn with_generated(mut page: String, parts: impl IntoIterator<Item = (&'static str, String)>) -> String {
    for (name, text) in parts {
        let marker = format!("<!-- generated: {name} -->");
        let start = page.find(&marker).unwrap_or_else(|| panic!("the page lacks {marker}")) + marker.len();
        let end = start + page[start..].find(END).unwrap();
        page.replace_range(start..end, &format!("\n\n{}\n\n", text.trim()));
    }
    page
}

/// Asserts that `page` in `docs/reference` has each text at [its marker](with_generated). Under `cargo xtask codegen`, it
/// writes the texts there instead.
#[allow(clippy::unwrap_used, reason = "a panic fails the test")]
pub fn check_generated(page: &str, parts: impl IntoIterator<Item = (&'static str, String)>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference").join(page);
    let old = fs::read_to_string(&path).unwrap();
    let new = with_generated(old.clone(), parts);
    if env::var_os("CLUSTER_CODEGEN").is_some() {
        fs::write(path, new).unwrap();
    } else {
        assert!(old == new, "{page} is out of date: run `cargo xtask codegen`");
    }
}

/// Asserts that the table of `docs/reference/security.md` with this `header` has exactly these names, each in the row of its class. The
/// page is written by hand, so that somebody has to decide about each new method or route.
#[allow(clippy::unwrap_used, reason = "a panic fails the test")]
pub fn check_classified(section: &str, header: &str, classified: impl IntoIterator<Item = (String, String)>) {
    let page = include_str!("../../../docs/reference/security.md");
    let table = page.split_once(&format!("\n## {section}\n")).unwrap().1.split_once(header).unwrap().1;
    let rows =
        table.lines().skip(2).map_while(|row| row.strip_prefix("| ")?.strip_suffix(" |")?.rsplit_once(" | "));
    let listed = BTreeSet::from_iter(rows.flat_map(|(class, names)| {
        names.split(", ").map(|name| (class.to_owned(), name.trim_matches('`').to_owned()))
    }));
    let actual = BTreeSet::from_iter(classified);
    let missing = Vec::from_iter(actual.difference(&listed));
    let wrong = Vec::from_iter(listed.difference(&actual));
    assert!(
        missing.is_empty() && wrong.is_empty(),
        "docs/reference/security.md lacks {missing:?}, and is wrong about {wrong:?}"
    );
}
