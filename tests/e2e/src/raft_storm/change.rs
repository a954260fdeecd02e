//! Derives all options of a pin from one number, so that a pin with options from two different writes can be detected.

use anyhow::{Context as _, Result, ensure};
use cluster_sim::raft::Name;
use cluster_testkit::{cids, dice::Dice};
use serde_json::Value;

/// The range over which the generated pins' expiry times are spread: 28 days, in seconds.
const SPAN: u64 = 28 * 24 * 60 * 60;

/// Derives the CID of the test pin with index `key` from `seed`.
pub(super) fn cid(seed: u64, key: usize) -> String {
    let digest: [u8; 32] = Dice::part(seed, 1_000_000 + key as u64).bytes();
    cids::as_str(&cids::text_of(&digest)).to_owned()
}

fn expiry(number: Name) -> String {
    let at = number % SPAN;
    let days = at / 86_400;
    let hours = at / 3600 % 24;
    let minutes = at / 60 % 60;
    let seconds = at % 60;
    format!("2100-01-{:02}T{hours:02}:{minutes:02}:{seconds:02}Z", days + 1)
}

/// Returns the replication factors of a pin, minimum and maximum; -1 means all peers.
fn replication(number: Name) -> (i64, i64) {
    match number % 4 {
        0 => (1, 2),
        1 => (2, 3),
        _ => (-1, -1),
    }
}

/// Returns the pin options derived from `number`, as a URL query string.
pub(super) fn options(number: Name) -> String {
    let (least, most) = replication(number);
    format!(
        "name={number}&meta-number={number}&expire-at={}&replication-min={least}&replication-max={most}",
        expiry(number)
    )
}

/// Recovers the number from which a listed pin's options were derived.
///
/// # Errors
/// When the options were not all derived from the same number.
pub(super) fn number_of(pin: &Value) -> Result<Name> {
    let name = pin["name"].as_str().context("a pin without a name")?;
    let number: Name = name.parse().with_context(|| format!("a pin that no client made: {pin}"))?;
    let holders = pin["allocations"].as_array().map_or(0, Vec::len);
    let (least, most) = replication(number);
    let expected = [
        pin["metadata"]["number"].as_str() == Some(name),
        pin["expire_at"].as_str() == Some(expiry(number).as_str()),
        pin["replication_factor_min"].as_i64() == Some(least),
        pin["replication_factor_max"].as_i64() == Some(most),
        if least < 0 { holders == 0 } else { (least..=most).contains(&i64::try_from(holders)?) },
    ];
    ensure!(expected.iter().all(|holds| *holds), "a pin that mixes two changes: {pin}");
    Ok(number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn pin(name: u64, other: u64) -> Value {
        let (least, most) = replication(other);
        let holders = ["a", "b"].iter().take(usize::from(least > 0) * 2).collect::<Vec<_>>();
        json!({
            "name": name.to_string(), "metadata": {"number": other.to_string()}, "expire_at": expiry(other),
            "replication_factor_min": least, "replication_factor_max": most, "allocations": holders,
        })
    }

    #[test]
    fn a_pin_that_mixes_two_changes_is_recognised() {
        assert_eq!(number_of(&pin(5, 5)).unwrap(), 5);
        assert_eq!(number_of(&pin(90_061, 90_061)).unwrap(), 90_061);
        assert_eq!(expiry(90_061), "2100-01-02T01:01:01Z");
        for (part, value) in [
            ("name", json!("6")),
            ("metadata", json!({"number": "6"})),
            ("expire_at", json!(expiry(6))),
            ("replication_factor_min", json!(1)),
            ("replication_factor_max", json!(2)),
            ("allocations", json!([])),
        ] {
            let mut mixed = pin(5, 5);
            mixed[part] = value;
            assert!(number_of(&mixed).is_err(), "{mixed}");
        }
    }
}
