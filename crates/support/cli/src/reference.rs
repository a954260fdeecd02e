//! Renders the commands and flags of a program as Markdown, for `docs/reference`.

use clap::{Arg, ArgAction, Command};

pub(crate) fn render(root: &Command) -> [(&'static str, String); 3] {
    let mut commands = Vec::new();
    collect(root, "", &mut commands);
    let mut table = "| command | does |\n|---|---|\n".to_owned();
    let mut sections = String::new();
    for (path, command) in commands {
        let mut usage = code(&usage(&path, command));
        let flags = flags(command);
        if !flags.is_empty() {
            usage = format!("[{usage}](#flags-of-{})", path.replace(' ', "-"));
            sections += &format!("\n### Flags of `{path}`\n\n{flags}");
        }
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        table += &format!("| {usage} | {} |\n", prose(&about));
    }
    [("global flags", flags(root)), ("commands", table), ("flags", sections)]
}

/// Finds the commands that can be run, with their paths. A group that needs a subcommand is not one of them.
fn collect<'a>(group: &'a Command, prefix: &str, found: &mut Vec<(String, &'a Command)>) {
    for command in group.get_subcommands() {
        let path = format!("{prefix}{}", command.get_name());
        if !command.is_subcommand_required_set() {
            found.push((path.clone(), command));
        }
        collect(command, &format!("{path} "), found);
    }
}

/// Returns the command with its arguments, and with the flags that it requires.
fn usage(path: &str, command: &Command) -> String {
    let mut usage = path.to_owned();
    for arg in command.get_arguments() {
        usage += &match (arg.get_long(), arg.is_required_set()) {
            (Some(long), true) => format!(" --{long} <{}>", value_name(arg)),
            (Some(_), false) => continue,
            (None, true) => format!(" <{}>", value_name(arg)),
            (None, false) => format!(" [{}]", value_name(arg)),
        };
        if matches!(arg.get_action(), ArgAction::Append) {
            usage.push('…');
        }
    }
    usage
}

/// Returns the table of a command's flags, or nothing if it has only `--help`.
fn flags(command: &Command) -> String {
    let is_flag = |arg: &&Arg| !arg.is_positional() && arg.get_id() != "help";
    let row = |arg| format!("| {} | {} |\n", names(arg), meaning(arg));
    let rows = String::from_iter(command.get_arguments().filter(is_flag).map(row));
    if rows.is_empty() { rows } else { format!("| flag | meaning |\n|---|---|\n{rows}") }
}

fn names(flag: &Arg) -> String {
    let longs = flag.get_visible_aliases().into_iter().flatten().chain(flag.get_long());
    let short = flag.get_short().map(|letter| format!("-{letter}"));
    let mut names = Vec::from_iter(short.into_iter().chain(longs.map(|long| format!("--{long}"))));
    if let Some(last) = names.last_mut().filter(|_| flag.get_action().takes_values()) {
        let value = value_name(flag);
        *last += &if flag.is_require_equals_set() { format!("[=<{value}>]") } else { format!(" <{value}>") };
    }
    Vec::from_iter(names.iter().map(|name| code(name))).join(", ")
}

fn value_name(arg: &Arg) -> &str {
    arg.get_value_names().and_then(<[_]>::first).map_or(arg.get_id().as_str(), |name| name)
}

/// Returns the help of a flag, followed by the values that the help does not name, its default and its variable.
fn meaning(flag: &Arg) -> String {
    let help = flag.get_help().map(ToString::to_string).unwrap_or_default();
    // A default or a variable that clap does not apply stands at the end of the help, in clap's notation.
    let mut parts = help.split(" [");
    let mut sentences = Vec::from_iter(parts.next().map(prose));
    sentences.extend(parts.map(|note| {
        prose(&note.trim_end_matches(']').replacen("default", "Default", 1).replacen("env:", "Variable:", 1))
    }));
    let mut add = |title: &str, values: Vec<String>| {
        if !values.is_empty() {
            sentences.push(format!("{title}: {}", values.join(", ")));
        }
    };
    if flag.get_action().takes_values() {
        let values = flag.get_possible_values();
        if !values.iter().all(|value| help.contains(value.get_name())) {
            add("Values", Vec::from_iter(values.iter().map(|value| code(value.get_name()))));
        }
        let defaults = flag.get_default_values().iter().filter(|_| !flag.is_hide_default_value_set());
        add("Default", Vec::from_iter(defaults.map(|value| code(&value.to_string_lossy()))));
    }
    add("Variable", Vec::from_iter(flag.get_env().map(|name| code(&name.to_string_lossy()))));
    sentences.join(". ")
}

/// In a table, `|` ends the cell even inside of code.
fn code(text: &str) -> String {
    format!("`{}`", text.replace('|', "\\|"))
}

/// Escapes help for a cell of a table, and marks the flags in it as code.
fn prose(text: &str) -> String {
    let word = |word: &str| match word.trim_end_matches([',', ';', ':', '.']) {
        flag if flag.starts_with("--") => word.replacen(flag, &code(flag), 1),
        _ => word.replace('|', "\\|").replace('<', "&lt;"),
    };
    let part = |(at, part): (usize, &str)| match at % 2 {
        0 => Vec::from_iter(part.split(' ').map(word)).join(" "),
        _ => code(part),
    };
    text.split('`').enumerate().map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_and_commands_become_tables() {
        let mode = Arg::new("mode").long("mode").short('m').visible_alias("md").value_name("a|b");
        let mode = mode.help("Like --force, for <x> | `<y>`").default_value("a").env("MODE");
        let leaf = Command::new("leaf").about("Does it").arg(mode).arg(Arg::new("file").required(true));
        let group = Command::new("group").subcommand_required(true).subcommand(leaf);
        let quiet = Arg::new("quiet").long("quiet").action(ArgAction::SetTrue).help("Say less [env: QUIET]");
        let command = Command::new("").arg(quiet).subcommand(group);
        let parts = crate::Program::new(command, "", ["prog", "ipfs-prog"], "").reference();
        assert_eq!(
            parts.map(|(_, text)| text).concat(),
            r"| flag | meaning |
|---|---|
| `--quiet` | Say less. Variable: QUIET |
| command | does |
|---|---|
| [`group leaf <file>`](#flags-of-group-leaf) | Does it |

### Flags of `group leaf`

| flag | meaning |
|---|---|
| `-m`, `--md`, `--mode <a\|b>` | Like `--force`, for &lt;x> \| `<y>`. Default: `a`. Variable: `MODE` |
"
        );
    }
}
