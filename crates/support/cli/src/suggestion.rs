//! Guesses which command was meant by one that does not exist.

use clap::Command;
use strsim::osa_distance;

/// What other programs call the same action.
const SYNONYMS: [&[&str]; 5] = [
    &["ls", "list", "show"],
    &["rm", "remove", "delete", "del", "unpin", "revoke"],
    &["add", "create", "new", "upload"],
    &["edit", "set", "change"],
    &["daemon", "run", "start"],
];

/// Returns the subcommand of `group` that is nearest to `typed`, if any is near.
pub(crate) fn nearest<'a>(group: &'a Command, typed: &str) -> Option<&'a str> {
    let typed = typed.to_lowercase();
    let distance = |name: &str| {
        let is_synonym = SYNONYMS.iter().any(|words| words.contains(&name) && words.contains(&&*typed));
        if is_synonym || (typed.len() > 2 && name.starts_with(&typed)) {
            1
        } else {
            osa_distance(name, &typed)
        }
    };
    let names = group.get_subcommands().filter(|command| !command.is_hide_set()).map(Command::get_name);
    names.min_by_key(|name| distance(name)).filter(|name| distance(name) <= (typed.len() / 3).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typos_prefixes_and_synonyms_are_recognized() {
        let group = Command::new("pin").subcommands(["ls", "rm", "status", "certificates"].map(Command::new));
        for (typed, meant) in
            [("list", "ls"), ("delete", "rm"), ("stauts", "status"), ("LS", "ls"), ("cert", "certificates")]
        {
            assert_eq!(nearest(&group, typed), Some(meant));
        }
        assert_eq!(nearest(&group, "dance"), None);
    }
}
