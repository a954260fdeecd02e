//! Checks the examples in the help of a program.

use std::ffi::OsString;

/// Asserts that the help of the program and of each of its `commands`, which begin with its name, has examples about that
/// command. `parse` gets each example with the program's name, and without redirections.
#[allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]
pub fn check(
    program: &str,
    commands: &[String],
    help: impl Fn(&[String]) -> String,
    parse: impl Fn(Vec<OsString>) -> bool,
) {
    for command in commands.iter().map(String::as_str).chain([program]) {
        let path = Vec::from_iter(command.split(' ').skip(1).map(str::to_owned));
        let help = help(&path);
        let (_, examples) = help.split_once("\nEXAMPLES:\n").unwrap_or_else(|| panic!("{help}"));
        for example in examples.lines() {
            let mut words = shlex::split(example).unwrap();
            words.truncate(
                words.iter().position(|word| word.starts_with(['|', '<', '>'])).unwrap_or(words.len()),
            );
            assert_eq!(words[0], program);
            assert!(words[1..].join(" ").contains(&path.join(" ")), "{example} is not about {command}");
            assert!(words[1] == "help" || parse(words.iter().map(OsString::from).collect()), "{example}");
        }
    }
}
