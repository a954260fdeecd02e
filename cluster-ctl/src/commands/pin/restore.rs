//! `pin ls --removed` and `pin restore` (reference/copies.md#restoring-pins).

use crate::{
    failure::Failure,
    parse::parse_cid,
    search::{self, SearchArgs},
    session::Session,
    table::{Row, Tone},
    text::{Text, pins},
};
use cluster_client::{
    Client, Search,
    api_types::{Pin, Presence, RemovedPin},
};
use futures_util::{StreamExt, TryStreamExt};
use serde::Serialize;
use std::{
    future::ready,
    io::{self, Write},
    iter::repeat,
};

/// How many pins are restored at once, so that they share writes to the disk, and one search for their content.
const AT_ONCE: usize = 32;

pub(super) async fn list(
    session: &mut Session,
    tenant: Option<&str>,
    cid: Option<&str>,
    since: Option<&str>,
    search: &SearchArgs,
) -> Result<(), Failure> {
    let cid = cid.map(parse_cid).transpose()?.map(|cid| cid.to_string());
    let search = search::parse(search, "all")?;
    let is_wanted = |RemovedPin { pin, .. }: &RemovedPin| {
        let finds = |search: &Search| {
            search.finds(&pin.options.name, pin.options.metadata.as_ref(), pin.first_pinned())
        };
        ready(cid.as_ref().is_none_or(|cid| cid == pin.cid.as_str()) && search.as_ref().is_none_or(finds))
    };
    let mut batches = session.client.removed_of(tenant, since).await?.try_filter(is_wanted).chunks(AT_ONCE);
    while let Some(batch) = batches.next().await {
        let batch: Vec<RemovedPin> = batch.into_iter().collect::<Result<_, _>>()?;
        let found = presence(&session.client, batch.iter().map(|removed| &removed.pin)).await;
        for (removed, content) in batch.into_iter().zip(found) {
            session.output.object(&Restorable { removed, content })?;
        }
    }
    Ok(())
}

pub(super) async fn one(session: &mut Session, tenant: Option<&str>, cid: &str) -> Result<(), Failure> {
    let pin = session.client.restore_for(tenant, &parse_cid(cid)?).await?;
    if show_restored(session, &[pin]).await? == 0 {
        session.output.note(&"restored, and its content is still there");
    }
    Ok(())
}

/// Says for each pin whether its content is still there. A Go peer cannot tell.
async fn presence(client: &Client, pins: impl Iterator<Item = &Pin>) -> Vec<Presence> {
    let cids = Vec::from_iter(pins.map(|pin| parse_cid(&pin.cid).ok()));
    let count = cids.len();
    let cids = Option::<Vec<_>>::from_iter(cids);
    let ask = async { client.presence(&cids?).await.ok()?.try_collect::<Vec<_>>().await.ok() };
    ask.await
        .into_iter()
        .flatten()
        .map(|found| found.content)
        .chain(repeat(Presence::Unknown))
        .take(count)
        .collect()
}

/// Prints the pins, with a warning for each whose content may be missing. Returns how many of those there are.
async fn show_restored(session: &mut Session, pins: &[Pin]) -> Result<u64, Failure> {
    let mut doubtful = 0;
    for (pin, content) in pins.iter().zip(presence(&session.client, pins.iter()).await) {
        session.output.object(pin)?;
        let warning = match content {
            Presence::Whole => continue,
            Presence::Partial => "its content is partly gone: add it again, unless other IPFS nodes have it",
            Presence::Gone => "its content is gone: add it again, unless other IPFS nodes have it",
            Presence::Unknown => "it is not known whether its content is still there: `status` will show",
        };
        doubtful += 1;
        session.output.note(&format!("warning: {} is pinned again, but {warning}", pin.cid));
    }
    Ok(doubtful)
}

/// Restores all pins that were removed since then, except those that had expired.
pub(super) async fn since(session: &mut Session, tenant: Option<&str>, since: &str) -> Result<(), Failure> {
    let client = session.client.clone();
    let had_expired = |removed: &RemovedPin| {
        let end = removed.pin.options.expire_at;
        !end.is_zero() && end.unix_seconds() <= removed.removed_at.unix_seconds()
    };
    let restore = async |removed: RemovedPin| {
        let cid = parse_cid(&removed.pin.cid)?;
        Ok::<_, Failure>((cid, client.restore_for(tenant, &cid).await))
    };
    let all =
        client.removed_of(tenant, Some(since)).await?.try_filter(|removed| ready(!had_expired(removed)));
    let mut batches =
        std::pin::pin!(all.err_into().map_ok(restore).try_buffer_unordered(AT_ONCE).chunks(AT_ONCE));
    let mut restored = 0;
    let mut doubtful = 0;
    let mut failed = 0;
    while let Some(batch) = batches.next().await {
        let mut pins = Vec::new();
        let mut fatal = None;
        for outcome in batch {
            match outcome {
                Ok((_, Ok(pin))) => pins.push(pin),
                // Somebody has pinned it meanwhile.
                Ok((_, Err(error))) if error.code() == 412 => {}
                Ok((_, Err(error))) if matches!(error.code(), 0 | 401 | 403) => fatal = Some(error.into()),
                Ok((cid, Err(error))) => {
                    failed += 1;
                    session.output.note(&format!("{cid}: {error}"));
                }
                Err(failure) => fatal = Some(failure),
            }
        }
        restored += pins.len() as u64;
        doubtful += show_restored(session, &pins).await?;
        fatal.map_or(Ok(()), Err)?;
    }
    let content = match doubtful {
        _ if restored == 0 => String::new(),
        0 => "; all content is still there".to_owned(),
        count => format!("; the content of {count} may be missing"),
    };
    session.output.note(&format!("restored {}{content}", pins(restored)));
    match failed {
        0 => Ok(()),
        _ => Err(Failure::client("restoring", format!("{} did not come back", pins(failed)))),
    }
}

/// A removed pin, and whether its content is still there.
#[derive(Serialize)]
struct Restorable {
    #[serde(flatten)]
    removed: RemovedPin,
    content: Presence,
}

impl Text for Restorable {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let RemovedPin { pin, removed_at, restorable_until, tenant } = &self.removed;
        let removed = removed_at.date_and_time();
        let until = restorable_until.date_and_time();
        let content = match self.content {
            Presence::Whole => "still there",
            Presence::Partial => "PARTLY GONE",
            Presence::Gone => "GONE",
            Presence::Unknown => "not known",
        };
        let cid = &pin.cid;
        let name = &pin.options.name;
        let label = if tenant.is_empty() { "" } else { " | Tenant: " };
        writeln!(
            out,
            "{cid} | {name} | Removed: {removed} | Can be restored until: {until} | Content: {content}{label}{tenant}"
        )
    }

    fn rows(&self) -> Vec<Row> {
        let RemovedPin { pin, removed_at, restorable_until, tenant } = &self.removed;
        let content = match self.content {
            Presence::Whole => ("whole", Tone::Good),
            Presence::Partial => ("partial", Tone::Bad),
            Presence::Gone => ("gone", Tone::Bad),
            Presence::Unknown => ("unknown", Tone::Warning),
        };
        vec![
            Row::default()
                .identifier("CID", &pin.cid)
                .text("NAME", &pin.options.name)
                .text("TENANT", tenant)
                .state("CONTENT", content)
                .time("REMOVED", *removed_at)
                .time("EXPIRES", *restorable_until),
        ]
    }
}
