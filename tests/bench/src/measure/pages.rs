//! Times paginated searches and full listings of the large pinset, including listings during concurrent writes.

use crate::{
    connection::{Connection, get},
    figures::{Figure, Results},
    file_cache,
    import_file::DESCRIBED,
    load::Load,
    procfs,
    settings::SeedBy,
    stage::Stage,
    statistics::Latencies,
    stream::lines,
};
use anyhow::{Context, Result, bail, ensure};
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

/// Page size: the maximum that the API allows.
const PAGE: u64 = 1_000;
/// Number of pages to request per search. A search with fewer pages is restarted from its first page.
const PAGES: u64 = 500;
/// Number of pins to add during a full listing.
const WRITES: u64 = 5_000;
const LIMIT: Duration = Duration::from_secs(900);
const BUFFER: usize = 64 * 1024;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let settings = stage.settings;
    let described = settings.seed_by == SeedBy::Import;
    let (daemon, large) = stage.start_large(results).await?;
    let api = large.peer.api();
    let count = large.count;
    let folder = large.peer.data();
    tokio::time::sleep(settings.rest()).await;
    file_cache::fill(&folder)?;
    let mut searches = vec![
        (Figure::PageStatus, "/pins?local=true&filter=pinned", count),
        (Figure::PageName, "/allocations?name-prefix=bench-0", count),
        (Figure::PageStatusByName, "/pins?local=true&name-prefix=bench-0", count),
        (Figure::PageOther, "/pins?filter=pinned", count),
        (Figure::PageOther, "/allocations?order=newest", count),
        (Figure::PageOther, "/pins?created-from=2000-01-01T00:00:00Z", count),
        // These examine as many pins as a page may, and find none.
        (Figure::PageOther, "/allocations?filter=meta-pin", 0),
        (Figure::PageOther, "/allocations?name-prefix=bench-0&filter=meta-pin", 0),
        (Figure::PageOther, "/pins?name-prefix=bench-0&filter=error", 0),
    ];
    if described {
        let found = count.div_ceil(DESCRIBED);
        searches.push((Figure::PageMetadata, "/allocations?meta-group=bench", found));
        searches.push((Figure::PageOther, "/pins?meta-group=bench&name-prefix=bench-0", found));
    }
    searches.push((Figure::PageFromDisk, "/pins?name-prefix=bench-0", count));
    let mut slowest: f64 = 0.0;
    for (figure, path, found) in searches {
        if figure == Figure::PageFromDisk {
            file_cache::empty(&folder)?;
        }
        let times = pages(api, path, found).await?;
        match figure {
            Figure::PageOther => slowest = slowest.max(times.quantile_ms(0.99)),
            figure => results.record(side, figure, times.quantile_ms(0.99)),
        }
        results.note(
            side,
            &format!(
                "GET {path}&limit={PAGE}: p50 {:.1}, p99 {:.1}, max {:.1} ms",
                times.quantile_ms(0.5),
                times.quantile_ms(0.99),
                times.max_ms()
            ),
        );
    }
    results.record(side, Figure::PageOther, slowest);
    file_cache::fill(&folder)?;

    let timing = lines(api, "/allocations", LIMIT, |_| ()).await?;
    ensure!(timing.lines == count, "GET /allocations named {} of {count} pins", timing.lines);
    results.record(side, Figure::ListRate, count as f64 / timing.total.as_secs_f64());

    let idle = procfs::rss_mib(daemon.id())?;
    procfs::reset_peak(daemon.id())?;
    let load = Load::new(settings, api, 4).of_pins(count..count + WRITES).start().await?;
    let mut seen = vec![0u8; usize::try_from(count)?];
    let mut added = 0u64;
    let timing = lines(api, "/allocations", LIMIT, |line| match number_of(line) {
        Some(number) if number < count => seen[number as usize] = seen[number as usize].saturating_add(1),
        _ => added += 1,
    })
    .await?;
    results.record(side, Figure::ListGrowth, procfs::peak_mib(daemon.id())? - idle);
    let written = load.finish().await?;
    results.record(side, Figure::ListWrong, seen.iter().filter(|times| **times != 1).count() as f64);
    results.note(
        side,
        &format!(
            "listed in {:.2} s, with {added} of the {} pins that were added meanwhile; {}",
            timing.total.as_secs_f64(),
            written.latency.len(),
            written.describe()
        ),
    );
    ensure!(written.errors == 0, "pins failed: {}", written.describe());
    daemon.stop().await?;
    if let Some(large) = &mut stage.large {
        large.count += WRITES;
    }
    Ok(())
}

/// Fetches every page of a search over one connection and returns the per-page latencies. `found` is the expected total
/// number of pins.
async fn pages(api: SocketAddr, path: &str, found: u64) -> Result<Latencies> {
    let mut connection = Connection::open(api, BUFFER).await?;
    let mut times = Latencies::default();
    let mut cursor = None::<String>;
    let mut listed = 0;
    for _ in 0..PAGES {
        let request = match &cursor {
            Some(cursor) => format!("{path}&limit={PAGE}&cursor={cursor}"),
            None => format!("{path}&limit={PAGE}"),
        };
        let began = Instant::now();
        let (status, body) = connection.fetch(&get(&request)).await?;
        times.record(began.elapsed());
        if !matches!(status, 200 | 204) {
            bail!("GET {request}: status {status}: {}", String::from_utf8_lossy(&body));
        }
        listed += memchr::memchr_iter(b'\n', &body).count() as u64;
        cursor = connection.take_next_cursor();
        if cursor.is_none() {
            ensure!(listed == found, "GET {path} named {listed} of {found} in pages");
            listed = 0;
        }
    }
    Ok(times)
}

/// Extracts `N` from the pin name `bench-N` in one line of a pin listing.
fn number_of(line: &[u8]) -> Option<u64> {
    const KEY: &[u8] = b"\"name\":\"bench-";
    let start = memchr::memmem::find(line, KEY)? + KEY.len();
    let length = memchr::memchr(b'"', &line[start..])?;
    std::str::from_utf8(&line[start..start + length]).context("a name").ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::number_of;

    #[test]
    fn the_number_is_read_from_the_name() {
        assert_eq!(number_of(br#"{"name":"bench-0000000042","cid":"bafy"}"#), Some(42));
        assert_eq!(number_of(br#"{"name":"other","cid":"bafy"}"#), None);
    }
}
