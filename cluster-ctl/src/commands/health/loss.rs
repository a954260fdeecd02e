//! What the loss of a site or of some peers would cost (reference/policies.md#health).

use crate::{
    failure::Failure,
    peer_names::find_peer,
    session::Session,
    text::{Text, pins},
};
use cluster_client::api_types::{ContentHealth, Loss, PeerText};
use indicatif::BinaryBytes;
use serde::Serialize;
use std::io::{self, Write};

/// The answer of `health content --without`.
#[derive(Serialize)]
struct Supposition<'a> {
    /// Whether every pin is known to keep a copy.
    safe: bool,
    /// The pins that would have none, with those that have none now.
    no_copy: u64,
    not_known: Option<&'a str>,
    without: &'a Loss,
    #[serde(skip)]
    health: &'a ContentHealth,
}

pub(super) async fn without(
    Session { client, output }: &mut Session,
    words: &[String],
) -> Result<(), Failure> {
    let mut lost = Vec::new();
    for word in words {
        lost.push(match word.contains('=') {
            true => word.clone(),
            false => find_peer(client, word)
                .await
                .map_err(|problem| Failure::client("parsing peer ID", problem))?
                .to_string(),
        });
    }
    output.progress().set_message("asking the peers for their copies");
    let health = client.content_health_without(&lost).await?;
    let without = health
        .without
        .as_ref()
        .ok_or_else(|| Failure::client("", "the contacted peer does not know --without: upgrade it"))?;
    let no_copy = health.no_copy + without.pins + without.single_site_pins;
    let not_known = health.not_known.as_deref();
    let safe = no_copy == 0 && not_known.is_none();
    output.object(&Supposition { safe, no_copy, not_known, without, health: &health })?;
    match no_copy {
        _ if safe => Ok(()),
        0 => Err(Failure::NotKnown),
        _ => Err(Failure::NotSafe),
    }
}

impl Text for Supposition<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let name_of = |id: &PeerText| {
            let named = self.health.peers.iter().find(|peer| peer.peer == *id && !peer.peername.is_empty());
            named.map_or(id.as_str(), |peer| &peer.peername).to_owned()
        };
        let mut names = Vec::from_iter(self.without.peers.iter().map(name_of));
        names.sort_unstable();
        let peers = names.join(", ");
        match (self.no_copy, self.not_known) {
            (0, None) => writeln!(out, "SAFE without {peers}: every pin would keep a copy"),
            (0, Some(cause)) => writeln!(out, "NOT KNOWN without {peers}: {cause}"),
            (lost, doubt) => {
                writeln!(out, "NOT SAFE without {peers}: {} would have no copy", pins(lost))?;
                writeln!(out, "  > lost with them: {}", cost_of(self.without))?;
                if self.health.no_copy > 0 {
                    writeln!(out, "  > without a living copy already: {}", pins(self.health.no_copy))?;
                }
                doubt.iter().try_for_each(|cause| writeln!(out, "there may be more: {cause}"))
            }
        }
    }
}

fn cost_of(loss: &Loss) -> String {
    let lost = loss.pins + loss.single_site_pins;
    let bytes = loss.bytes.filter(|_| lost > 0).map(|bytes| format!(", about {}", BinaryBytes(bytes)));
    let asked_for = (loss.single_site_pins > 0)
        .then(|| format!(" ({} by request: one copy, or one site)", loss.single_site_pins));
    pins(lost) + &asked_for.unwrap_or_default() + &bytes.unwrap_or_default()
}

/// Writes nothing unless there are several sites.
pub(super) fn write_sites(health: &ContentHealth, out: &mut dyn Write) -> io::Result<()> {
    if health.sites.is_empty() {
        return Ok(());
    }
    let has_exceptions = health.sites.iter().any(|loss| loss.single_site_pins > 0);
    match health.survives_site_loss {
        Some(true) if has_exceptions => writeln!(
            out,
            "survives the loss of any one site, apart from pins that ask for one copy or one site"
        )?,
        Some(true) => writeln!(out, "survives the loss of any one site")?,
        Some(false) => writeln!(out, "the loss of one site can cost content")?,
        None => {}
    }
    writeln!(out, "lost with each site:")?;
    health.sites.iter().try_for_each(|loss| writeln!(out, "  > {:<20} : {}", loss.site, cost_of(loss)))
}
