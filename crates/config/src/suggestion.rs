//! "Did you mean" suggestions for mistyped keys.

use crate::table;
use std::collections::BTreeSet;
use strsim::osa_distance;

/// Returns the known key or section most similar to `path`, for a "did you mean" hint; `None` if none is close.
pub(crate) fn closest(path: &str) -> Option<String> {
    // The candidates are the paths of all keys and of their parent tables.
    let known: BTreeSet<String> = table::keys()
        .flat_map(|key| {
            let ends = key.path.match_indices('.').map(|(at, _)| at).chain([key.path.len()]);
            ends.map(|end| key.path[..end].to_owned())
        })
        .collect();
    let known = || known.iter().cloned();
    let (parent, name) = split(path);
    // Prefer a similar name in the same section, then the same name in another section, then a similar path.
    let siblings = known().filter(|other| split(other).0 == parent);
    let elsewhere = || known().filter(|other| split(other).1 == name);
    let near = siblings
        .map(|other| (osa_distance(name, split(&other).1), other))
        .filter(|(distance, _)| *distance <= (name.chars().count() / 3).max(2))
        .min();
    match near {
        Some((_, other)) => Some(other),
        None => elsewhere().next().or_else(|| {
            known()
                .map(|other| (osa_distance(path, &other), other))
                .filter(|(distance, _)| *distance <= (path.chars().count() / 4).max(2))
                .min()
                .map(|(_, other)| other)
        }),
    }
}

fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('.').unwrap_or(("", path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typing_errors_and_wrong_sections_are_recognised() {
        assert_eq!(closest("cluster.peernmae").as_deref(), Some("cluster.peername"));
        assert_eq!(closest("cluster.trusted_peers").as_deref(), Some("consensus.crdt.trusted_peers"));
        assert_eq!(closest("api.resapi").as_deref(), Some("api.restapi"));
        assert_eq!(closest("clutser").as_deref(), Some("cluster"));
        assert_eq!(
            closest("cluster.connection_manager.hi_water").unwrap(),
            "cluster.connection_manager.high_water"
        );
        assert_eq!(closest("cluster.nonsense_that_is_nothing"), None);
    }
}
