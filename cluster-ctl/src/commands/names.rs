//! The `name` commands (reference/cluster-ctl.md#names).

use super::{
    name_keys,
    name_options::{names_of, print_notes, settings_of},
    parse::parse_path,
    publish::roll_back,
};
use crate::text::hosting::certificate_line;
use crate::{
    cli::{DomainArgs, DomainCommand, NameCommand, WhichName},
    failure::Failure,
    session::Session,
    text::Versions,
};
use cluster_client::{IpfsPath, NameSettings};

pub(super) async fn name(session: &mut Session, command: NameCommand) -> Result<(), Failure> {
    match command {
        NameCommand::Ls { tenant } => {
            let names = session.client.names(tenant.as_deref()).list().await?;
            session.print_all(names).await?;
            note_certificates(session, None).await;
            Ok(())
        }
        NameCommand::History(which) => {
            let name = match followed(&which)? {
                Some(path) => names_of(session, &which).followed(&path).await?,
                None => names_of(session, &which).get(&which.name).await?,
            };
            session.output.object(&Versions(&name))?;
            print_notes(&mut session.output, &name);
            Ok(())
        }
        NameCommand::Rollback { which, number } => roll_back(session, which, number).await,
        NameCommand::Edit { which, settings, every } => {
            edit(session, &which, &NameSettings { every, ..settings_of(settings)? }).await
        }
        NameCommand::Rm { which, force } => match followed(&which)? {
            Some(path) => Ok(names_of(session, &which).unfollow(&path).await?),
            None => name_keys::remove(session, &which, force).await,
        },
        NameCommand::Export { which, output, format } => {
            name_keys::export(session, &which, &output, format).await
        }
        NameCommand::Import { which, file, sequence } => {
            name_keys::import(session, &which, &file, sequence).await
        }
        NameCommand::Domain(DomainCommand::Add(DomainArgs { which, domain })) => {
            let status = names_of(session, &which).add_domain(&which.name, &domain).await?;
            session.output.object(&status)?;
            let gateway = session.client.session().await.unwrap_or_default().gateway_url;
            if gateway.split(['/', ':']).nth(3) == Some(&status.domain) {
                session.output.note(&"This is the gateway's own domain. /ipfs/ and /ipns/ stay with the gateway, so the site cannot have such folders, and shares its origin with all other content.");
            }
            note_certificates(session, Some(&status.domain)).await;
            Ok(())
        }
        NameCommand::Domain(DomainCommand::Rm(DomainArgs { which, domain })) => {
            Ok(names_of(session, &which).remove_domain(&which.name, &domain).await?)
        }
    }
}

/// An older peer does not tell them, which is no failure of the command.
async fn note_certificates(session: &mut Session, only: Option<&str>) {
    let Ok(mut all) = session.client.certificates().await else { return };
    while let Some(Ok(one)) = all.next().await {
        if only.is_none_or(|name| name == one.name) {
            session.output.note(&format!("certificate: {}", certificate_line(&one)));
        }
    }
}

async fn edit(session: &mut Session, which: &WhichName, settings: &NameSettings) -> Result<(), Failure> {
    let (names, refuse) = (names_of(session, which), |why| Err(Failure::client("editing the name", why)));
    let name = match followed(which)? {
        _ if *settings == NameSettings::default() => {
            return refuse("nothing to change: give a flag such as --keep");
        }
        Some(_) if settings.lifetime.or(settings.ttl).is_some() => {
            return refuse("only its publisher sets --lifetime and --ttl. A followed name takes --every");
        }
        None if settings.every.is_some() => return refuse("only a followed name takes --every"),
        Some(path) => {
            // An edit must not begin to follow.
            names.followed(&path).await?;
            names.follow(&path, settings).await?
        }
        None => names.edit(&which.name, settings).await?,
    };
    Ok(session.output.object(&name)?)
}

fn followed(which: &WhichName) -> Result<Option<IpfsPath>, Failure> {
    which.name.starts_with("/ipns/").then(|| parse_path(&which.name)).transpose()
}
