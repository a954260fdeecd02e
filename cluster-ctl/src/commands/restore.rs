//! `pin ls --removed` and `pin restore` (reference/copies.md#restoring-pins).

use super::parse::parse_cid;
use crate::{
    cli::SearchArgs,
    failure::{Failure, eprint_line},
    session::Session,
    text::amount,
};
use cluster_client::api_types::RemovedPin;
use futures_util::{StreamExt, TryStreamExt};

/// How many pins are restored at once, so that they share writes to the disk.
const AT_ONCE: usize = 32;

pub(super) async fn list(
    session: &mut Session,
    cid: Option<&str>,
    since: Option<&str>,
    search: &SearchArgs,
) -> Result<(), Failure> {
    let (cid, search) =
        (cid.map(parse_cid).transpose()?.map(|cid| cid.to_string()), super::search::parse(search, "all")?);
    let mut all = session.client.removed(since).await?;
    while let Some(removed) = all.try_next().await? {
        let (pin, options) = (&removed.pin, &removed.pin.options);
        if cid.as_ref().is_none_or(|cid| cid == pin.cid.as_str())
            && search
                .as_ref()
                .is_none_or(|search| search.finds(&options.name, options.metadata.as_ref(), pin.timestamp))
        {
            session.output.object(&removed)?;
        }
    }
    Ok(())
}

pub(super) async fn one(session: &mut Session, cid: &str) -> Result<(), Failure> {
    let pin = session.client.restore(&parse_cid(cid)?).await?;
    Ok(session.output.object(&pin)?)
}

/// Restores all pins that were removed since then, except those that had expired.
pub(super) async fn since(session: &mut Session, since: &str) -> Result<(), Failure> {
    let Session { client, output } = session;
    let had_expired = |removed: &RemovedPin| {
        let end = removed.pin.options.expire_at;
        !end.is_zero() && end.unix_seconds() <= removed.removed_at.unix_seconds()
    };
    let restore = async |removed: RemovedPin| {
        let cid = parse_cid(&removed.pin.cid)?;
        Ok::<_, Failure>((cid, client.restore(&cid).await))
    };
    let all =
        client.removed(Some(since)).await?.try_filter(|removed| std::future::ready(!had_expired(removed)));
    let mut outcomes = std::pin::pin!(all.err_into().map_ok(restore).try_buffer_unordered(AT_ONCE));
    let (mut restored, mut failed) = (0, 0);
    while let Some(outcome) = outcomes.next().await {
        match outcome? {
            (_, Ok(pin)) => {
                restored += 1;
                output.object(&pin)?;
            }
            // Somebody has pinned it meanwhile.
            (_, Err(error)) if error.code() == 412 => {}
            (_, Err(error)) if matches!(error.code(), 0 | 401 | 403) => return Err(error.into()),
            (cid, Err(error)) => {
                failed += 1;
                output.progress().suspend(|| eprint_line(&format!("{cid}: {error}")));
            }
        }
    }
    output.flush()?;
    output.progress().end();
    eprint_line(&format!("restored {}", amount(restored, ("pin", "pins"))));
    match failed {
        0 => Ok(()),
        _ => Err(Failure::client(
            "restoring",
            format!("{} did not come back", amount(failed, ("pin", "pins"))),
        )),
    }
}
