//! Decides to which tier a test belongs, and what it needs.

use super::needs::Need;
use crate::Result;
use std::path::Path;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Tier {
    /// `cargo test --workspace`: needs only Rust and a C compiler
    Default,
    /// Whole peers with real Kubo, faulty disks and networks; the packages; the web page
    E2e,
    /// Against other implementations: Go IPFS Cluster, Kubo, client libraries, earlier releases
    Interop,
    /// Long runs: simulations, power cuts, fuzzing, large pinsets. Takes hours
    Soak,
    /// All of these
    All,
}

/// Classifies a test by the folder of its package and by the reason in its `#[ignore]`, which is one of:
///
/// * `needs root, nft`
/// * `slow`, for the full-size case of a crate's own test
/// * `soak`, or `soak, needs root`
/// * `helper: …`, for a generator or the child process of another test. It is in no tier.
///
/// Any other reason is an error, so that a typo cannot take a test out of all tiers.
pub(super) fn classify(package: &Path, reason: &str) -> Result<Option<(Tier, Vec<&'static Need>)>> {
    if reason.starts_with("helper: ") {
        return Ok(None);
    }
    let (tier, mut needs) = match package.file_name().and_then(|name| name.to_str()) {
        Some("e2e") => (Tier::E2e, vec!["kubo"]),
        Some("interop") => (Tier::Interop, vec!["kubo"]),
        Some("bench") => (Tier::E2e, vec![]),
        _ if reason.is_empty() => (Tier::Default, vec![]),
        _ if reason.contains("go-cluster") => (Tier::Interop, vec!["kubo"]),
        _ => (Tier::E2e, vec![]),
    };
    let (tier, rest) = reason
        .strip_prefix("soak")
        .map_or((tier, reason), |rest| (Tier::Soak, rest.trim_start_matches(", ")));
    if !["", "slow"].contains(&rest) {
        let unknown = || format!("{reason:?} is no reason that {} knows", file!());
        needs.extend(rest.strip_prefix("needs ").ok_or_else(unknown)?.split(", "));
    }
    Ok(Some((tier, Need::all_named(&needs)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_test_is_in_a_tier_or_a_helper() {
        for (package, reason, tier, needs) in [
            ("crates/core", "", Tier::Default, &[][..]),
            ("crates/core", "needs ipv6", Tier::E2e, &["ipv6"]),
            ("crates/core", "slow", Tier::E2e, &[]),
            ("tests/e2e", "needs root, nft", Tier::E2e, &["kubo", "root", "nft"]),
            ("tests/interop", "", Tier::Interop, &["kubo"]),
            ("tests/interop", "soak, needs root", Tier::Soak, &["kubo", "root"]),
        ] {
            assert_eq!(
                classify(package.as_ref(), reason).unwrap(),
                Some((tier, Need::all_named(needs).unwrap()))
            );
        }
        let package = Path::new("tests/e2e");
        assert_eq!(classify(package, "helper: a child process").unwrap(), None);
        for typo in ["needs luck", "slwo", "soaking"] {
            assert!(classify(package, typo).is_err(), "{typo}");
        }
    }
}
