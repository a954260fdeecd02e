//! Formats `--help` output with the same sections as Go IPFS Cluster, which existing users and scripts expect.

use clap::Command;

/// The maximum width of help output, in columns.
const WIDTH: usize = 100;

/// Sets the help template of a command and all its subcommands. `path` is the full name of the command, such as
/// `cluster-ctl pin add`. Only the help of the program itself shows `description`.
pub(crate) fn set_template(command: Command, path: &str, description: &str) -> Command {
    let template = if command.get_name() == path {
        let description = indented(description);
        format!(
            "NAME:\n   {path} - {{about}}\n\nUSAGE:\n   {{usage}}\n\nVERSION:\n   {{version}}\n\nDESCRIPTION:\n   {description}\n\n\
             COMMANDS:\n{{subcommands}}\n\nGLOBAL OPTIONS:\n{{options}}\n"
        )
    } else if command.has_subcommands() {
        format!(
            "NAME:\n   {path} - {{about}}\n\nUSAGE:\n   {{usage}}\n\nCOMMANDS:\n{{subcommands}}\n\nOPTIONS:\n{{options}}\n"
        )
    } else {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let long = command.get_long_about().map_or_else(|| about.clone(), ToString::to_string);
        let description = indented(&long);
        format!(
            "NAME:\n   {path} - {about}\n\nUSAGE:\n   {{usage}}\n\nDESCRIPTION:\n   {description}\n\nOPTIONS:\n{{options}}\n"
        )
    };
    let names: Vec<String> = command.get_subcommands().map(|c| c.get_name().to_owned()).collect();
    // `args_override_self`: if a flag is given twice, the last one counts.
    let command = command
        .help_template(template)
        .term_width(WIDTH)
        .disable_help_subcommand(true)
        .args_override_self(true);
    names.into_iter().fold(command, |command, name| {
        let path = format!("{path} {name}");
        command.mut_subcommand(name, |sub| set_template(sub, &path, ""))
    })
}

fn indented(text: &str) -> String {
    text.replace('\n', "\n   ").replace("\n   \n", "\n\n")
}

/// Renders the help for the subcommand at `path`. If a name in `path` is unknown, renders the help for its parent.
pub(crate) fn render(mut root: Command, path: &[String]) -> String {
    let mut at = &mut root;
    for name in path {
        // Look the name up twice, for the borrow checker: after a failed `find_subcommand_mut`, `at` would still count
        // as borrowed.
        if at.find_subcommand(name).is_none() {
            break;
        }
        let Some(next) = at.find_subcommand_mut(name) else { return String::new() };
        at = next;
    }
    at.render_help().to_string()
}

/// Adds the full name of every command below `command` to `found`, including groups and hidden commands.
pub(crate) fn list(command: &Command, path: &str, found: &mut Vec<String>) {
    for sub in command.get_subcommands() {
        let path = format!("{path} {}", sub.get_name());
        found.push(path.clone());
        list(sub, &path, found);
    }
}
