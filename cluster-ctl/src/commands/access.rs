//! The `token`, `audit` and `peers invite` commands (reference/access.md).

use crate::{
    cli::{AuditArgs, TokenCommand},
    failure::{Failure, eprint_line},
    session::Session,
};
use cluster_client::AuditFilter;

pub(super) async fn token(session: &mut Session, command: TokenCommand) -> Result<(), Failure> {
    match command {
        TokenCommand::Create { name, tenant, scope, expires } => {
            let (client, scopes, expires) = (&session.client, scope.join(","), expires.as_deref());
            let token = match tenant {
                Some(tenant) => {
                    let scopes = if scope.is_empty() { "read,pin,unpin" } else { &scopes };
                    client
                        .create_tenant_token(&tenant, name.as_ref().unwrap_or(&tenant), scopes, expires)
                        .await?
                }
                None => client.create_token(&name.unwrap_or_default(), &scopes, expires).await?,
            };
            session.output.object(&token)?;
            if session.client.session().await.is_ok_and(|session| !session.has_password) {
                eprint_line(
                    &"This API has no password, so a client without a token may do everything. Set \
                      basic_auth_credentials on each API that the token's holder can reach.",
                );
            }
            Ok(())
        }
        TokenCommand::Ls { tenant } => {
            let tokens = match tenant {
                Some(tenant) => session.client.tenant_tokens(&tenant).await?,
                None => session.client.tokens().await?,
            };
            session.print_all(tokens).await
        }
        TokenCommand::Revoke { name, tenant: Some(tenant) } => {
            Ok(session.client.revoke_tenant_token(&tenant, &name).await?)
        }
        TokenCommand::Revoke { name, tenant: None } => Ok(session.client.revoke_token(&name).await?),
    }
}

pub(super) async fn invite(session: &mut Session, follower: bool) -> Result<(), Failure> {
    let invitation = session.client.invite(follower).await?;
    session.output.object(&invitation)?;
    session.output.flush()?;
    let power =
        if follower { "read the pinset and all content" } else { "join, read all content, and unpin it" };
    eprint_line(&format!(
        "\nThis token is a secret: whoever has it can {power}.\nOn the new machine, run this and paste the token:\n\n    \
         cluster-service init --ipfs embedded --join -\n    cluster-service daemon"
    ));
    invitation.notes.iter().for_each(|note| eprint_line(&format!("\n{note}")));
    Ok(())
}

pub(super) async fn audit(session: &mut Session, args: AuditArgs) -> Result<(), Failure> {
    let [cid, name, since, until] =
        [args.cid, args.name, args.since, args.until].map(Option::unwrap_or_default);
    let trail =
        session.client.audit(&AuditFilter { cid, name, since, until, limit: Some(args.limit) }).await?;
    trail.entries.iter().rev().try_for_each(|entry| session.output.object(entry))?;
    session.output.flush()?;
    if trail.entries.len() == args.limit {
        eprint_line(&format!(
            "these are the newest {}: use --limit or --until for older changes",
            args.limit
        ));
    }
    for peer in &trail.missing {
        eprint_line(&format!(
            "changes through {peer} are missing: it does not answer, or keeps no audit log"
        ));
    }
    Ok(())
}
