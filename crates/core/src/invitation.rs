//! The token with which a new machine joins a cluster (reference/access.md#invitations).

use crate::{
    ClusterSecret, Multiaddr, PeerId, access,
    pinset::{RowReader, RowWriter},
};
use data_encoding::BASE32_NOPAD;
use zeroize::Zeroizing;

const PREFIX: &str = "ipfscjoin";
const VERSION: u8 = 1;

/// The token ends with this many bytes of the hash of the rest.
const CHECKSUM: usize = 4;

/// No token is longer.
const MAX_DIGITS: usize = 4096;

/// Letters and digits that stand for a blank or a line break: in the source of a mail, and in HTML.
const FILLERS: [&str; 9] = ["=20\n", "=20\r", "=0D=0A", "=0A", "<br>", "<br/>", "<wbr>", "&gt;", "&nbsp;"];

/// All that is needed to reach a cluster. Its settings are not in here: the newcomer asks the peer for them.
pub struct Invitation {
    /// The cluster secret.
    pub secret: Option<ClusterSecret>,
    /// The peer that invites.
    pub peer: PeerId,
    /// Its addresses, without its ID.
    pub addresses: Vec<Multiaddr>,
    /// What a newcomer shows in order to be trusted; `None` for a follower.
    pub pass: Option<Zeroizing<[u8; 16]>>,
}

impl std::fmt::Debug for Invitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Invitation").field("peer", &self.peer).finish_non_exhaustive()
    }
}

/// Why a token cannot be read. No message repeats any of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WordError {
    /// It is something else.
    #[error("this is no invitation: one begins with \"{PREFIX}\", and `cluster-ctl peers invite` prints it")]
    NoInvitation,
    /// Its checksum is wrong.
    #[error("the invitation is damaged: some of it is missing or was changed. Copy the whole token again")]
    Damaged,
    /// It has another version.
    #[error("the invitation comes from a newer release: update this program")]
    Newer,
}

impl Invitation {
    /// Writes the token. It has only letters and digits, so a double click selects all of it.
    pub fn word(&self) -> Zeroizing<String> {
        let row = RowWriter::new(VERSION)
            .bytes(self.secret.as_ref().map_or(&[][..], |secret| secret.expose()))
            .bytes(self.pass.as_ref().map_or(&[][..], |pass| &pass[..]))
            .bytes(&self.peer.to_bytes());
        let row = self.addresses.iter().fold(row, |row, address| row.bytes(address.as_ref()));
        let mut bytes = Zeroizing::new(row.finish());
        let checksum = access::hash(&bytes);
        bytes.extend(&checksum[..CHECKSUM]);
        Zeroizing::new(format!("{PREFIX}{}", BASE32_NOPAD.encode(&bytes).to_ascii_lowercase()))
    }

    /// Returns a name for the follower of this cluster. A second cluster needs another one.
    pub fn suggested_name(&self) -> String {
        let [first, second, ..] =
            self.secret.as_ref().map(|secret| access::hash(secret.expose())).unwrap_or_default();
        format!("cluster-{first:02x}{second:02x}")
    }

    /// Finds a token in a message, however mail or chat has broken, quoted or framed it.
    ///
    /// # Errors
    /// [`WordError`].
    pub fn read(text: &str) -> Result<Self, WordError> {
        // Allocated once, so that no copy of the secret stays behind.
        let mut letters = Zeroizing::new(String::with_capacity(text.len()));
        let mut rest = text;
        while let Some(next) = rest.chars().next() {
            let filler = FILLERS.iter().find_map(|filler| rest.strip_prefix(filler));
            letters.extend(
                (filler.is_none() && next.is_ascii_alphanumeric()).then(|| next.to_ascii_uppercase()),
            );
            rest = filler.unwrap_or(&rest[next.len_utf8()..]);
        }
        let prefix = PREFIX.to_ascii_uppercase();
        let mut outcome = Err(WordError::NoInvitation);
        for (at, _) in letters.match_indices(&prefix) {
            // Only the checksum tells where the token ends, and the text after it begins.
            let digits = &letters.as_bytes()[at + prefix.len()..];
            let found = (0..=digits.len().min(MAX_DIGITS)).find_map(|end| Self::of_digits(&digits[..end]));
            outcome = found.unwrap_or(Err(WordError::Damaged));
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }

    /// Returns `None` if the checksum does not hold.
    fn of_digits(digits: &[u8]) -> Option<Result<Self, WordError>> {
        let bytes = Zeroizing::new(BASE32_NOPAD.decode(digits).ok()?);
        let (row, checksum) = bytes.split_last_chunk::<CHECKSUM>()?;
        access::hash(row).starts_with(checksum).then(|| {
            Self::decode(RowReader::new(row, VERSION).ok_or(WordError::Newer)?).ok_or(WordError::Damaged)
        })
    }

    fn decode(mut row: RowReader<'_>) -> Option<Self> {
        let secret = row.bytes()?.try_into().ok().map(ClusterSecret::from_bytes);
        let pass = row.bytes()?.try_into().ok().map(Zeroizing::new);
        let peer = PeerId::from_bytes(row.bytes()?).ok()?;
        let mut addresses = Vec::new();
        while !row.is_empty() {
            addresses.push(row.bytes()?.to_vec().try_into().ok()?);
        }
        Some(Self { secret, peer, addresses, pass })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_survives_a_mail_and_every_damage_is_noticed() {
        let secret = Some(ClusterSecret::from_bytes([7; 32]));
        let pass = Some(Zeroizing::new([9; 16]));
        let addresses = vec!["/ip4/192.0.2.1/tcp/9096".parse().unwrap()];
        let word = Invitation { secret, peer: PeerId::random(), addresses, pass }.word();
        let mailed = format!(" \"{}\r\n{}\"\n", &word[..72], &word[72..]);
        let (head, tail) = word.split_at(72);
        for delivered in [
            mailed,
            format!(
                "On Monday Ann wrote:\n> > Grüße, the word is\n> > {head}\n> > {tail}\n>\n> Regards\n-- \nAnn"
            ),
            format!("```\ncluster-service init --join {head}\u{200b}{tail}\ncluster-service daemon\n```"),
            format!("It begins with ipfscjoin: <I{}=\r\n{tail}>.", &head[1..]),
            format!("{head}\u{ad}-<br>{tail}"),
        ] {
            assert_eq!(Invitation::read(&delivered).unwrap().word(), word, "{delivered}");
        }
        for at in PREFIX.len()..word.len() {
            let other = if &word[at..=at] == "a" { "q" } else { "a" };
            for damaged in [word[..at].to_owned(), [&word[..at], other, &word[at + 1..]].concat()] {
                assert_eq!(Invitation::read(&damaged).unwrap_err(), WordError::Damaged, "{at}");
            }
        }
        assert_eq!(Invitation::read("hello").unwrap_err(), WordError::NoInvitation);
    }
}
