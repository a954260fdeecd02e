//! Keeps the generated parts of the reference equal to the code.

use std::{env, fs, path::Path};

const END: &str = "<!-- end of generated -->";

/// Asserts that `page` in `docs/reference` has each text between `<!-- generated: <its name> -->` and
/// `<!-- end of generated -->`. Under `cargo xtask codegen`, it writes the texts there instead.
#[allow(clippy::unwrap_used, reason = "a panic fails the test")]
pub fn check_generated(page: &str, parts: impl IntoIterator<Item = (&'static str, String)>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference").join(page);
    let old = fs::read_to_string(&path).unwrap();
    let mut new = old.clone();
    for (name, text) in parts {
        let marker = format!("<!-- generated: {name} -->");
        let start = new.find(&marker).unwrap_or_else(|| panic!("{page} lacks {marker}")) + marker.len();
        let end = start + new[start..].find(END).unwrap();
        new.replace_range(start..end, &format!("\n\n{}\n\n", text.trim()));
    }
    if env::var_os("CLUSTER_CODEGEN").is_some() {
        fs::write(path, new).unwrap();
    } else {
        assert!(old == new, "{page} is out of date: run `cargo xtask codegen`");
    }
}
