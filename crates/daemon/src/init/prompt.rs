//! Asks questions at the terminal (reference/cluster-service.md#init, reference/cluster-service.md#state).

use rustix::termios::{LocalModes, OptionalActions, isatty, tcgetattr, tcsetattr};
use std::io::{self, BufRead, Write};
use zeroize::Zeroizing;

/// Number of unrecognised answers after which a prompt assumes "no".
const ATTEMPTS: usize = 3;

/// Why a prompt did not get an answer.
#[derive(Debug, thiserror::Error)]
pub enum PromptError {
    /// The input reached EOF before the user answered.
    #[error("standard input was closed before the prompt was answered; use --force to skip the prompt")]
    Closed,
    /// The user pressed Ctrl-C instead of entering a secret, or the input ended.
    #[error("no secret was given")]
    NoSecret,
    /// Reading from or writing to the terminal failed.
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// Asks a yes/no question. Returns `true` for `y`, and `false` for `n`, an empty line, or after three unrecognised
/// answers.
///
/// # Errors
/// The input ended before an answer. That counts neither as yes nor as no.
pub fn confirm(question: &str, input: &mut dyn BufRead, output: &mut dyn Write) -> Result<bool, PromptError> {
    for _ in 0..ATTEMPTS {
        write!(output, "{question} ")?;
        output.flush()?;
        let mut line = String::new();
        if input.read_line(&mut line)? == 0 {
            return Err(PromptError::Closed);
        }
        match line.trim() {
            "y" | "Y" => return Ok(true),
            "n" | "N" | "" => return Ok(false),
            _ => writeln!(output, "Please press either 'y' or 'n'")?,
        }
    }
    Ok(false)
}

/// Prints a yes/no question to standard output, and reads the answer from standard input.
///
/// # Errors
/// As [`confirm`].
pub fn confirm_on_terminal(question: &str) -> Result<bool, PromptError> {
    confirm(question, &mut io::stdin().lock(), &mut io::stdout().lock())
}

/// Prompts for the cluster secret on standard input, with terminal echo disabled.
pub(super) fn secret_on_terminal() -> Result<Zeroizing<String>, PromptError> {
    hidden_on_terminal("Enter cluster secret (32-byte hex string): ")
}

/// Reads a line without showing it.
pub(super) fn hidden_on_terminal(prompt: &str) -> Result<Zeroizing<String>, PromptError> {
    let mut output = io::stdout().lock();
    write!(output, "{prompt}")?;
    output.flush()?;
    let mut line = Zeroizing::new(String::new());
    let hidden = EchoOff::begin();
    let read = io::stdin().lock().read_line(&mut line)?;
    if hidden.is_some() {
        writeln!(output)?;
    }
    drop(hidden);
    let interrupted = line.contains('\u{3}');
    if read == 0 || interrupted {
        return Err(PromptError::NoSecret);
    }
    Ok(Zeroizing::new(line.trim().to_owned()))
}

/// A guard that disables terminal echo until it is dropped.
struct EchoOff(rustix::termios::Termios);

impl EchoOff {
    fn begin() -> Option<Self> {
        let stdin = io::stdin();
        if !isatty(&stdin) {
            return None;
        }
        let before = tcgetattr(&stdin).ok()?;
        let mut quiet = before.clone();
        // Clear `ISIG` so that Ctrl-C is read as a character. Otherwise it would kill the process before the terminal's
        // settings are restored.
        quiet.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
        tcsetattr(&stdin, OptionalActions::Flush, &quiet).ok()?;
        Some(Self(before))
    }
}

impl Drop for EchoOff {
    fn drop(&mut self) {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(input: &str) -> (Result<bool, PromptError>, String) {
        let mut output = Vec::new();
        let result = confirm("Go on? [y/n]:", &mut input.as_bytes(), &mut output);
        (result, String::from_utf8(output).unwrap())
    }

    #[test]
    fn answers_are_read_as_documented() {
        for (input, expected) in [("y\n", true), ("Y\n", true), ("n\n", false), ("N\n", false), ("\n", false)]
        {
            assert_eq!(answer(input).0.unwrap(), expected, "{input:?}");
        }
        let (result, output) = answer("what\nyes\ny\n");
        assert!(result.unwrap());
        assert_eq!(output.matches("Please press either 'y' or 'n'").count(), 2);
        let (result, output) = answer("a\nb\nc\ny\n");
        assert!(!result.unwrap());
        assert_eq!(output.matches("Go on?").count(), 3);
        assert!(matches!(answer("").0, Err(PromptError::Closed)));
        assert!(matches!(answer("maybe\n").0, Err(PromptError::Closed)));
    }
}
