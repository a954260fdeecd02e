//! Reads a secret that is typed or pasted at a terminal. A paste may have many lines. All of them are taken, because the
//! shell would run what is left, and keep it in its history.

use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcsetattr};
use std::io::{self, Write};
use zeroize::Zeroizing;

/// In tenths of a second: the silence that ends a paste, and how long the rest of an incomplete one is waited for.
const DELAY: u8 = 5;
const PATIENCE: u8 = 100;

const CTRL_C: u8 = 3;
const CTRL_D: u8 = 4;
const CTRL_U: u8 = 21;
const BACKSPACES: [u8; 2] = [8, 127];

/// Asks, and reads without echo until a line ends and the text `is_complete`. Returns `None` if the user gives up.
pub(super) fn read(
    prompt: &str,
    is_complete: impl Fn(&str) -> bool,
) -> io::Result<Option<Zeroizing<String>>> {
    let terminal = Hidden::begin()?;
    write!(io::stdout(), "{prompt}").and_then(|()| io::stdout().flush())?;
    let mut typed = Zeroizing::new(Vec::with_capacity(1 << 16));
    let mut is_told = false;
    let text = |typed: &[u8]| Zeroizing::new(String::from_utf8_lossy(typed).into_owned());
    'reading: loop {
        let keys = terminal.burst(typed.contains(&b'\n').then_some(PATIENCE))?;
        if keys.is_empty() || (*keys == b"\n" && typed.ends_with(b"\n")) {
            break;
        }
        for &key in keys.iter() {
            match key {
                CTRL_C => return Ok(None),
                CTRL_D => break 'reading,
                CTRL_U => typed.clear(),
                _ if BACKSPACES.contains(&key) => {
                    while typed.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {}
                }
                _ => typed.push(key),
            }
        }
        if typed.ends_with(b"\n") {
            if is_complete(&text(&typed)) {
                break;
            }
            if !std::mem::replace(&mut is_told, true) {
                write!(io::stdout(), "\nThat is not all of it. Paste the rest within {} s: ", PATIENCE / 10)?;
                io::stdout().flush()?;
            }
        }
    }
    Ok((!typed.is_empty()).then(|| text(&typed)))
}

/// The terminal without echo and line editing. Dropping it restores the settings that it holds.
struct Hidden(Termios);

impl Hidden {
    fn begin() -> io::Result<Self> {
        let hidden = Self(tcgetattr(io::stdin())?);
        hidden.wait_for_keys(None)?;
        Ok(hidden)
    }

    /// Sets how many tenths of a second a read waits for a key; `None` is for ever.
    fn wait_for_keys(&self, tenths: Option<u8>) -> io::Result<()> {
        let mut settings = self.0.clone();
        // Without `ISIG`, Ctrl-C is a key. As a signal, it would end the process before the settings are restored.
        settings.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG | LocalModes::ICANON);
        settings.special_codes[SpecialCodeIndex::VMIN] = tenths.is_none().into();
        settings.special_codes[SpecialCodeIndex::VTIME] = tenths.unwrap_or(0);
        Ok(tcsetattr(io::stdin(), OptionalActions::Now, &settings)?)
    }

    /// Waits for a key, and reads on until there is a pause.
    fn burst(&self, mut patience: Option<u8>) -> io::Result<Zeroizing<Vec<u8>>> {
        let mut keys = Zeroizing::new(Vec::with_capacity(1 << 16));
        let mut buffer = Zeroizing::new([0; 4096]);
        loop {
            self.wait_for_keys(patience)?;
            match rustix::io::retry_on_intr(|| rustix::io::read(io::stdin(), &mut *buffer))? {
                0 => return Ok(keys),
                count => keys.extend_from_slice(&buffer[..count]),
            }
            patience = Some(DELAY);
        }
    }
}

impl Drop for Hidden {
    fn drop(&mut self) {
        _ = tcsetattr(io::stdin(), OptionalActions::Flush, &self.0);
        _ = writeln!(io::stdout());
    }
}
