//! Keeps `tests/sim/defects.toml` in step with the source. Only `cargo xtask simulate defects` builds and runs the patched source.

use anyhow::Result;
use cluster_sim::defects::{Defects, workspace};

#[test]
fn every_patch_applies() -> Result<()> {
    Defects::read()?.patched_files().map(drop)
}

#[test]
fn the_docs_name_only_known_defects() -> Result<()> {
    let defects = Defects::read()?;
    assert!(defects.named(&["no-such-defect".to_owned()]).is_err());
    for page in ["docs/internals/testing.md", "docs/internals/contributing.md"] {
        let text = std::fs::read_to_string(workspace().join(page))?;
        for rest in text.split("cargo xtask simulate defects --only ").skip(1) {
            let names = rest.split([' ', '`', '\n']).next().unwrap_or_default();
            defects.named(&names.split(',').map(str::to_owned).collect::<Vec<_>>())?;
        }
    }
    Ok(())
}
