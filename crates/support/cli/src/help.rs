//! Formats `--help` output with the same sections as Go IPFS Cluster, which existing users and scripts expect.

use crate::examples;
use clap::{Arg, Command};

/// Help is as wide as the terminal, up to this many columns.
const MAX_WIDTH: usize = 120;

/// Sections of a program's list of commands: each has a heading, and the names of its commands.
pub type Sections = &'static [(&'static str, &'static [&'static str])];

/// Applies the settings that all commands share to `command` and its subcommands.
pub(crate) fn configure(command: Command) -> Command {
    // `args_override_self`: `Program::parse` decides which flags may be given twice.
    command
        .max_term_width(MAX_WIDTH)
        .disable_help_subcommand(true)
        .args_override_self(true)
        .mut_subcommands(configure)
}

/// Renders the help for the subcommand at `path`. If a name in `path` is unknown, renders the help for its parent.
pub(crate) fn render(root: &Command, path: &[String], sections: Sections) -> String {
    let mut command = root;
    let mut name = root.get_name().to_owned();
    for next in path {
        let Some(subcommand) = command.find_subcommand(next) else { break };
        command = subcommand;
        name = format!("{name} {next}");
    }
    let is_root = name == root.get_name();
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut help = vec![
        prose(command, "NAME", &format!("{name} - {about}")),
        prose(command, "USAGE", &fill(command, "{usage}")),
    ];
    if is_root {
        help.push(prose(command, "VERSION", command.get_version().unwrap_or_default()));
    }
    match command.get_long_about() {
        Some(description) => help.push(prose(command, "DESCRIPTION", &description.to_string())),
        None if !command.has_subcommands() => help.push(prose(command, "DESCRIPTION", &about)),
        None => {}
    }
    if command.has_subcommands() {
        help.extend(command_list(command, if is_root { sections } else { &[] }));
    }
    help.push(format!("{}OPTIONS:\n{}", if is_root { "GLOBAL " } else { "" }, fill(command, "{options}")));
    // These are not wrapped, so that they can be copied.
    let examples = examples::of(command, root.get_name());
    if !examples.is_empty() {
        help.push(format!("EXAMPLES:\n   {}", examples.join("\n   ")));
    }
    help.join("\n\n") + "\n"
}

/// Renders one of the placeholders of clap's help templates.
fn fill(command: &Command, template: &'static str) -> String {
    // `-h` and `--help` show the same page, which clap's own text denies.
    let help_flag = |flag: Arg| if flag.get_id() == "help" { flag.help("Print help") } else { flag };
    command
        .clone()
        .mut_args(help_flag)
        .help_template(template)
        .render_help()
        .to_string()
        .trim_end()
        .to_owned()
}

/// Renders a section whose text is indented, and wrapped at the terminal's width.
fn prose(command: &Command, heading: &str, text: &str) -> String {
    let lines =
        text.lines().map(|line| format!("\n   {}", line.trim_start()).trim_end_matches(' ').to_owned());
    fill(&command.clone().before_help(format!("{heading}:{}", String::from_iter(lines))), "{before-help}")
}

/// Lists the subcommands under the headings of `sections`, and then those that are in none.
fn command_list(command: &Command, sections: Sections) -> Vec<String> {
    // One rendering gives all sections the same columns. The further lines of an entry are indented more.
    let mut entries: Vec<String> = Vec::new();
    for line in fill(command, "{subcommands}").lines() {
        match entries.last_mut() {
            Some(entry) if line.is_empty() || line.starts_with("   ") => *entry += &format!("\n{line}"),
            _ => entries.push(line.to_owned()),
        }
    }
    let mut list = Vec::new();
    for (heading, names) in sections {
        let mut section = format!("{heading} COMMANDS:");
        for name in *names {
            for entry in entries.extract_if(.., |entry| entry.split_whitespace().next() == Some(name)) {
                section += &format!("\n{}", entry.trim_end());
            }
        }
        list.push(section);
    }
    if !entries.is_empty() {
        list.push(format!("COMMANDS:\n{}", entries.join("\n")));
    }
    list
}

/// Adds the full name of every command below `command` to `found`, including groups and hidden commands.
pub(crate) fn list(command: &Command, path: &str, found: &mut Vec<String>) {
    for sub in command.get_subcommands() {
        let path = format!("{path} {}", sub.get_name());
        found.push(path.clone());
        list(sub, &path, found);
    }
}
