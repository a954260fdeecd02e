//! Prints an error with its causes.

use std::{error::Error, fmt};

/// Displays an error and its sources, outermost first. Many errors include their source in their own message, so a
/// source that has already been printed is skipped.
#[derive(Debug, Clone, Copy)]
pub struct ErrorChain<'a>(pub &'a (dyn Error + 'static));

impl fmt::Display for ErrorChain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = self.0.to_string();
        let mut next = self.0.source();
        while let Some(cause) = next {
            let cause_text = cause.to_string();
            if !text.contains(&cause_text) {
                text.push_str(": ");
                text.push_str(&cause_text);
            }
            next = cause.source();
        }
        f.write_str(&text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{text}")]
    struct Layer {
        text: &'static str,
        source: Option<Box<Layer>>,
    }

    #[test]
    fn each_cause_is_named_once() {
        let inner = Layer { text: "no route to host", source: None };
        let middle = Layer { text: "cannot connect: no route to host", source: Some(Box::new(inner)) };
        let outer = Layer { text: "request failed", source: Some(Box::new(middle)) };
        assert_eq!(ErrorChain(&outer).to_string(), "request failed: cannot connect: no route to host");
    }
}
