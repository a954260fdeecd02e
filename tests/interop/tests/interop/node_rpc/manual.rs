//! Holds the manual's table of calls to Kubo's list of commands, and to what the proxy does.

use cluster_testkit::{http::Connection, kubo::Kubo};
use std::collections::{BTreeMap, BTreeSet};

const MANUAL: &str = include_str!("../../../../../docs/reference/ipfs-proxy.md");

/// For each command, the names of each option, the long one first.
type Commands<'a> = BTreeMap<&'a str, Vec<Vec<&'a str>>>;

/// Reads lines such as `ipfs cat --offset / ipfs cat -o`.
fn commands_in(listed: &str) -> Commands<'_> {
    let mut commands = Commands::new();
    for line in listed.lines() {
        let command = line.split(" -").next().unwrap().trim_start_matches("ipfs").trim();
        let names = Vec::from_iter(
            line.split(' ').filter(|word| word.starts_with('-')).map(|word| word.trim_start_matches('-')),
        );
        commands.entry(command).or_default().extend((!names.is_empty()).then_some(names));
    }
    commands
}

/// Only the help has the options of all commands, in lines such as `-D, --debug  bool - …`.
fn common_options(help: &str) -> Vec<Vec<&str>> {
    let options = help.lines().filter(|line| line.starts_with("  -")).map(|line| {
        let names = line.split_whitespace().take_while(|word| word.starts_with('-'));
        let mut names = Vec::from_iter(names.map(|name| name.trim_matches(['-', ','])));
        names.reverse();
        names
    });
    options.collect()
}

fn quoted(cell: &str) -> Vec<&str> {
    cell.split('`').skip(1).step_by(2).collect()
}

pub(super) fn check_table(kubo: &Kubo, port: u16) {
    let refusal = |command: &str, query: &str| {
        let mut connection = Connection::open(port).unwrap();
        connection.send("POST", &format!("/api/v0/{}?{query}", command.replace(' ', "/"))).unwrap();
        // A good answer may have no end.
        let status = connection.read_status().ok().filter(|status| *status == 500)?;
        let text = String::from_utf8(connection.read_rest(status).unwrap().body).unwrap();
        Some(text.split_once("does not support `")?.1.split('`').next()?.to_owned())
    };
    let listed = kubo.ipfs(&["commands", "--flags"]).unwrap();
    let help = kubo.ipfs(&["--help"]).unwrap();
    let mut commands = commands_in(&listed);
    let mut wrong = Vec::new();
    commands.insert("", common_options(&help));
    let table = MANUAL.lines().skip_while(|line| !line.starts_with("| command |")).skip(2);
    for row in table.take_while(|line| line.starts_with('|')) {
        let [label, working, refused] = [1, 2, 3].map(|at| row.split('|').nth(at).unwrap());
        if label.trim() == "refused commands" {
            for entry in quoted(refused) {
                let below = commands
                    .extract_if(.., |command, _| format!("{command} ").starts_with(&format!("{entry} ")));
                let below = Vec::from_iter(below.map(|(command, _)| command));
                if below.is_empty()
                    || below.iter().any(|command| refusal(command, "").as_deref() != Some(command))
                {
                    wrong.push(format!("{entry} is unknown to Kubo, or not refused"));
                }
            }
            continue;
        }
        let command = quoted(label).pop();
        let options = commands.remove(command.unwrap_or_default()).unwrap_or_else(|| panic!("{row}"));
        // The options of all commands are tried with this one.
        let command = command.unwrap_or("ls");
        let mut unlisted = BTreeSet::from_iter(options.iter().map(|names| names[0]));
        wrong.extend(refusal(command, "").map(|_| format!("{command} is refused")));
        for (cell, is_refused) in [(working, false), (refused, true)] {
            for entry in quoted(cell) {
                let (name, value) = entry.split_once('=').unwrap_or((entry, ""));
                unlisted.remove(name);
                let expected = is_refused.then(|| format!("{command} --{entry}"));
                let names = options.iter().find(|names| names[0] == name);
                if names.is_none_or(|names| {
                    names.iter().any(|name| refusal(command, &format!("{name}={value}")) != expected)
                }) {
                    wrong.push(format!("{command} --{entry} is unknown to Kubo, or in the wrong column"));
                }
            }
        }
        wrong.extend(unlisted.iter().map(|name| format!("{command} --{name} is not listed")));
    }
    // A word such as `pin` only groups other commands.
    let is_group = |command: &str| MANUAL.contains(&format!("\n| `{command} "));
    wrong.extend(
        commands
            .keys()
            .filter(|command| !is_group(command))
            .map(|command| format!("{command} is not listed")),
    );
    assert!(wrong.is_empty(), "{wrong:#?}");
}
