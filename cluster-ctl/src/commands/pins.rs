//! `pin add`, `pin rm`, `pin update` and `pin ls` (reference/cluster-ctl.md#commands).

use super::{
    follow::follow,
    parse::{parse_cid, parse_path},
    pin_many::pin_many,
    pin_options::{add_options, edit_options, report_dropped, update_options},
    restore, search,
    settle::WaitOptions,
};
use crate::{cli::PinCommand, failure::Failure, session::Session};
use cluster_client::{
    IpfsPath, PinKindFilter, TrackerStatus,
    api_types::{Pin, PinOptions, StoredPin},
};
use cluster_client::{Search, api_types::OwnedPin};

pub(super) async fn pin(session: &mut Session, command: PinCommand) -> Result<(), Failure> {
    match command {
        PinCommand::Add(args) => {
            if let Some(from) = &args.from {
                return pin_many(session, from, &args).await;
            }
            let path = parse_path(args.path.as_deref().unwrap_or_default())?;
            if args.follow {
                return follow(session, &path, &args).await;
            }
            let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Pinned)?;
            let options = add_options(&session.client, &args).await?;
            let pin = replace(session, &path, &options).await?;
            waiting.finish(session, &pin).await
        }
        PinCommand::Edit(args) => {
            let (cid, waiting) =
                (parse_cid(&args.cid)?, WaitOptions::parse(&args.wait, TrackerStatus::Pinned)?);
            let pin = session.client.edit_pin(&cid, &edit_options(&session.client, &args).await?).await?;
            waiting.finish(session, &pin).await
        }
        PinCommand::Rm(args) => {
            let path = parse_path(&args.path)?;
            if args.follow {
                return Ok(session.client.names(args.tenant.as_deref()).unfollow(&path).await?);
            }
            let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Unpinned)?;
            let pin = if args.force {
                let pin = session.client.unpin_by_force(&path).await?;
                session.output.note(&format!("Unless it is denied, peers serve it until they collect garbage, and it can be uploaded again. To put it on the denylist at once: cluster-ctl deny add --reason … {}", pin.cid));
                pin
            } else {
                session.client.unpin(&path).await?
            };
            waiting.finish(session, &pin).await
        }
        PinCommand::Update(args) => {
            let path = parse_path(&args.to)?;
            let waiting = WaitOptions::parse(&args.wait, TrackerStatus::Pinned)?;
            let pin = replace(session, &path, &update_options(&args)?).await?;
            waiting.finish(session, &pin).await
        }
        PinCommand::Restore { since: Some(since), .. } => restore::since(session, &since).await,
        PinCommand::Restore { cid, since: None } => restore::one(session, &cid.unwrap_or_default()).await,
        PinCommand::Ls { removed: true, cid, since, search, .. } => {
            restore::list(session, cid.as_deref(), since.as_deref(), &search).await
        }
        PinCommand::Ls { cid: Some(cid), .. } => {
            let cid = parse_cid(&cid)?;
            let pin = session.client.allocation(&cid).await?;
            // A tenant may not ask, and a Go peer cannot tell.
            let owners = session.client.owners(&cid).await.unwrap_or_default();
            Ok(session.output.object(&OwnedPin { pin, owners })?)
        }
        PinCommand::Ls { health: Some(figure), .. } => {
            session.print_all(session.client.counted_pins(&figure.replace('-', "_")).await?).await
        }
        PinCommand::Ls { cid: None, filter, search, tenant, text, .. } => {
            if PinKindFilter::parse(&filter).0.is_only_bad() && filter != "bad-type" {
                return Err(Failure::client("parsing filter flag", "invalid filter name"));
            }
            let search = search::parse(&search, &filter)?
                .unwrap_or(Search { filter: Some(filter), ..Search::default() });
            if tenant.is_some() || text.is_some() {
                // A peer that knows no owners would ignore these flags, and list everybody's pins.
                session.client.endpoints().await?;
            }
            if let Some(tenant) = &tenant {
                session.client.tenant(tenant).await?;
            }
            let mut pins = session.client.owned_pins(&search, tenant.as_deref(), text.as_deref()).await?;
            while let Some(found) = pins.next().await.transpose()? {
                let Pin { options, timestamp, .. } = &found.pin;
                if tenant.is_some() || search.finds(&options.name, options.metadata.as_ref(), *timestamp) {
                    session.output.object(&found)?;
                }
            }
            Ok(())
        }
    }
}

async fn replace(session: &mut Session, path: &IpfsPath, options: &PinOptions) -> Result<Pin, Failure> {
    let StoredPin { pin, dropped } = session.client.replace_pin(path, options).await?;
    report_dropped(&mut session.output, &pin.cid, &dropped);
    Ok(pin)
}
