//! The `token` commands (reference/access.md#tokens).

use crate::{
    failure::{Failure, eprint_line},
    session::Session,
    table::{Row, Tone},
    text::Text,
};
use clap::Subcommand;
use cluster_client::{
    Client,
    api_types::{Token, TokenInfo, core::text::plain},
};
use std::io::{self, Write};

/// Commands about tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Make a token that holds on all peers, and print it
    ///
    /// It is shown only this once. Give it to this program in the variable CLUSTER_TOKEN, and to others as a
    /// bearer token.
    #[command(after_help = "token create ci --scope read,pin --expires 90d\n\
        token create uploads --tenant acme --scope read,pin,unpin")]
    Create {
        /// The name by which it is listed, revoked, and shown in the audit log [default with --tenant: the tenant's]
        #[arg(value_name = "name", required_unless_present = "tenant")]
        name: Option<String>,
        /// Make it a token of this tenant, which reaches only that tenant's pins and tokens
        #[arg(long, value_name = "name")]
        tenant: Option<String>,
        /// Comma-separated list of what it may do: read, pin, unpin, admin, or publish:<name> to publish only that name
        /// [default with --tenant: read,pin,unpin]
        #[arg(long, value_name = "scopes", required_unless_present = "tenant")]
        scope: Vec<String>,
        /// How long it works, such as 90d or 12h [default: for ever]
        #[arg(long, value_name = "duration")]
        expires: Option<String>,
    },
    /// List the tokens, and when each was last used
    #[command(after_help = "token ls")]
    Ls {
        /// Only those of this tenant
        #[arg(long, value_name = "name")]
        tenant: Option<String>,
    },
    /// Make a token stop working on all peers
    #[command(after_help = "token revoke ci")]
    Revoke {
        /// Its name
        #[arg(value_name = "name")]
        name: String,
        /// The tenant whose token it is
        #[arg(long, value_name = "name")]
        tenant: Option<String>,
    },
}

pub(super) async fn token(session: &mut Session, command: TokenCommand) -> Result<(), Failure> {
    match command {
        TokenCommand::Create { name, tenant, scope, expires } => {
            let client = &session.client;
            let scopes = scope.join(",");
            let expires = expires.as_deref();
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
        TokenCommand::Revoke { name, tenant } => {
            let unconfirmed = session.client.revoke_token_of(tenant.as_deref(), &name).await?;
            if !unconfirmed.is_empty() {
                warn_about(&session.client, &unconfirmed).await;
            }
            Ok(())
        }
    }
}

async fn warn_about(client: &Client, unconfirmed: &[String]) {
    let known = client.network_health().await.map(|health| health.peers).unwrap_or_default();
    for id in unconfirmed {
        let named = known.iter().find(|known| known.peer.as_str() == id && !known.peername.is_empty());
        let peer = named.map_or_else(|| id.clone(), |known| format!("{} ({id})", plain(&known.peername)));
        eprint_line(&format!(
            "warning: {peer} has not confirmed this, and may accept the token until it has synced"
        ));
    }
}

impl Text for Token {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.token)
    }
}

impl Text for TokenInfo {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let end = match (self.expires.is_zero(), self.expired) {
            (true, _) => "Expires: never".to_owned(),
            (false, false) => format!("Expires: {}", self.expires.date_and_time()),
            (false, true) => format!("EXPIRED: {}", self.expires.date_and_time()),
        };
        let used = if self.last_used.is_zero() { "never".to_owned() } else { self.last_used.date_and_time() };
        let tenant =
            if self.tenant.is_empty() { String::new() } else { format!(" | Tenant: {}", self.tenant) };
        writeln!(
            out,
            "{} | {} | Created: {} | {end} | Last used: {used}{tenant}",
            self.name,
            self.scopes.join(","),
            self.created.date_and_time()
        )
    }

    fn rows(&self) -> Vec<Row> {
        let state = if self.expired { ("expired", Tone::Bad) } else { ("valid", Tone::Good) };
        vec![
            Row::default()
                .whole("NAME", &self.name)
                .state("STATE", state)
                .text("TENANT", &self.tenant)
                .text("SCOPES", self.scopes.join(","))
                .time("EXPIRES", self.expires)
                .time("LAST USED", self.last_used)
                .time("CREATED", self.created),
        ]
    }
}
