//! Prints the messages of a command to standard output.

use std::{
    fmt::Arguments,
    io::{self, Write},
};

/// Like `println!`, but with [`print`](crate::print()).
#[macro_export]
macro_rules! say {
    ($($part:tt)+) => {
        $crate::print(format_args!("{}\n", format_args!($($part)+)))
    };
}

/// Like `print!`, but the command goes on if the reader has closed the pipe, as `head` does.
///
/// # Panics
/// When the output fails in another way.
pub fn print(text: Arguments<'_>) {
    match io::stdout().write_fmt(text) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => panic!("cannot print: {error}"),
        _ => {}
    }
}
