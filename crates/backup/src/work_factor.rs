//! The cost of scrypt, as a power of two. The library's defaults follow the speed of the machine, so a fast one would write
//! what a small or busy one cannot read.

use std::{fs, hint::black_box};

/// That of new backups, and of the `age` program. It takes 256 MiB.
pub(crate) const WRITTEN: u8 = 18;

/// The most that a file may demand, as with the `age` program: 4 GiB. Version 0.5.0 chose what took a second or two.
pub(crate) const MAX: u8 = 22;

/// Reads it from the start of a file, whose second line is `-> scrypt <salt> <work factor>`.
pub(crate) fn of_header(start: &[u8]) -> Option<u8> {
    let line = start.split(|byte| *byte == b'\n').nth(1)?.strip_prefix(b"-> scrypt ")?;
    std::str::from_utf8(line).ok()?.split_once(' ')?.1.parse().ok()
}

/// scrypt would abort the process, or have it killed, without saying why.
#[derive(Debug, thiserror::Error)]
#[error("the passphrase takes {0} MiB of memory, which is more than this process can get")]
pub(crate) struct NoMemory(u64);

/// Checks the limits of the process, and on Linux the size of memory and swap. What is free now does not count, so that a
/// busy machine tries. `work_factor` is at most [`MAX`].
pub(crate) fn check_memory(work_factor: u8) -> Result<(), NoMemory> {
    let kib = 1_u64 << work_factor;
    let info = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let total = |name: &str| info.split_once(name)?.1.split_whitespace().next()?.parse::<u64>().ok();
    let fits = total("MemTotal:").is_none_or(|memory| memory + total("SwapTotal:").unwrap_or(0) > kib)
        && usize::try_from(kib << 10)
            .is_ok_and(|bytes| black_box(&mut Vec::<u8>::new()).try_reserve_exact(bytes).is_ok());
    if fits { Ok(()) } else { Err(NoMemory(kib >> 10)) }
}
