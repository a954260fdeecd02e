//! Finds the first chunk boundary by scanning four consecutive 1024-byte ranges (lanes) in an interleaved loop.
//!
//! Each rolling hash value depends on the previous one, so a single scan would stall the CPU pipeline. A boundary
//! depends only on the few bytes before it, so the lanes are independent and the CPU can overlap them.

/// Number of byte ranges (lanes) scanned in one interleaved loop.
const LANES: usize = 4;
/// Bytes per lane. Longer lanes waste more work scanning past the first boundary.
const STRETCH: usize = 1024;

/// A rolling hash over a sliding window of bytes.
pub(super) trait Fingerprint: Copy {
    /// The window size in bytes.
    const WINDOW: usize;

    /// Calculates the fingerprint of a whole window.
    fn of(window: &[u8]) -> Self;

    /// Updates the fingerprint as the window slides forward by one byte.
    fn roll(self, leaving: u8, entering: u8) -> Self;

    /// Returns whether this hash value marks a chunk boundary.
    fn is_end(self, mask: u64) -> bool;
}

/// Returns the offset of the first chunk boundary in `from..until`. `from` must be at least `F::WINDOW`.
pub(super) fn first_end<F: Fingerprint>(
    data: &[u8],
    mut from: usize,
    until: usize,
    mask: u64,
) -> Option<usize> {
    // Use several lanes only if the average chunk is large. With small chunks, most of the look-ahead would be wasted.
    let is_far = mask >= 4 * (LANES * STRETCH) as u64;
    while is_far && from + LANES * STRETCH < until {
        if let Some(end) = side_by_side::<F>(&data[from - F::WINDOW..from + LANES * STRETCH], mask) {
            return Some(from + end);
        }
        from += LANES * STRETCH;
    }
    if from >= until {
        return None;
    }
    let mut print = F::of(&data[from - F::WINDOW..from]);
    let pairs = data[from - F::WINDOW..].iter().zip(&data[from..until - 1]);
    for (place, (leaving, entering)) in (from..).zip(pairs) {
        if print.is_end(mask) {
            return Some(place);
        }
        print = print.roll(*leaving, *entering);
    }
    print.is_end(mask).then(|| until - 1)
}

/// Finds the first chunk boundary in the `LANES * STRETCH` bytes after the initial window of `data`, scanning all lanes
/// together.
fn side_by_side<F: Fingerprint>(data: &[u8], mask: u64) -> Option<usize> {
    let lane = |number: usize| &data[number * STRETCH..][..STRETCH + F::WINDOW];
    let mut prints: [F; LANES] = std::array::from_fn(|number| F::of(&lane(number)[..F::WINDOW]));
    // These slices have a fixed length, so that the loop needs no bounds checks.
    let leaving: [&[u8; STRETCH]; LANES] = stretches(|number| lane(number))?;
    let entering: [&[u8; STRETCH]; LANES] = stretches(|number| &lane(number)[F::WINDOW..])?;
    let mut first = [STRETCH; LANES];
    for place in 0..STRETCH {
        if prints.iter().fold(false, |is_any, print| is_any | print.is_end(mask)) {
            for (first, print) in first.iter_mut().zip(prints) {
                *first = if print.is_end(mask) { place.min(*first) } else { *first };
            }
            // Return early only for lane 0: a boundary there precedes any in the other lanes.
            if first[0] < STRETCH {
                return Some(first[0]);
            }
        }
        prints = std::array::from_fn(|lane| prints[lane].roll(leaving[lane][place], entering[lane][place]));
    }
    (0..LANES).find(|lane| first[*lane] < STRETCH).map(|lane| lane * STRETCH + first[lane])
}

fn stretches<'a>(lane: impl Fn(usize) -> &'a [u8]) -> Option<[&'a [u8; STRETCH]; LANES]> {
    Some([lane(0).first_chunk()?, lane(1).first_chunk()?, lane(2).first_chunk()?, lane(3).first_chunk()?])
}
