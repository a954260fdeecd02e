//! Asks questions at the terminal (reference/cluster-service.md#init, reference/cluster-service.md#state).

use super::hidden_input;
use cluster_core::text::NotText;
use std::{
    fs::File,
    io::{self, BufRead, IsTerminal, Read, Write},
    path::Path,
};
use zeroize::Zeroizing;

/// Number of unrecognised answers after which a prompt assumes "no".
const ATTEMPTS: usize = 3;

/// No invitation or file of passwords is larger, even inside a mail.
const LARGEST: u64 = 1 << 20;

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
    let prompt = "Enter cluster secret (32-byte hex string): ";
    let mut line = Zeroizing::new(String::new());
    if io::stdin().is_terminal() {
        line = hidden_input::read(prompt, |_| true)?.ok_or(PromptError::NoSecret)?;
    } else {
        write!(io::stdout(), "{prompt}").and_then(|()| io::stdout().flush())?;
        if io::stdin().read_line(&mut line)? == 0 {
            return Err(PromptError::NoSecret);
        }
    }
    Ok(Zeroizing::new(line.split_whitespace().collect()))
}

/// Reads a file, or with `-` standard input. At a terminal it asks, and reads until the text `is_complete`.
pub(super) fn secret_from(
    file: &Path,
    prompt: &str,
    decode: fn(&[u8]) -> Result<String, NotText>,
    is_complete: impl Fn(&str) -> bool,
) -> Result<Zeroizing<String>, PromptError> {
    let mut bytes = Zeroizing::new(Vec::new());
    match file.to_str() {
        Some("-") if io::stdin().is_terminal() => {
            return hidden_input::read(prompt, is_complete)?.ok_or(PromptError::NoSecret);
        }
        Some("-") => io::stdin().take(LARGEST).read_to_end(&mut bytes)?,
        _ => File::open(file)?.take(LARGEST).read_to_end(&mut bytes)?,
    };
    Ok(Zeroizing::new(decode(&bytes).map_err(io::Error::other)?))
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
