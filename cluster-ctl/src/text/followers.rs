//! Text output for `followers`.

use super::{Text, amount, health::now};
use crate::relative_time::relative;
use cluster_client::api_types::core::byte_size::ByteSize;
use cluster_client::api_types::{
    FollowerInvitation, Followers, Timestamp,
    core::{access, invitation::Invitation},
};
use std::io::{self, Write};

impl Text for FollowerInvitation {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        // `echo` is built into shells, so the token is no argument of a process. A second cluster needs another name.
        let secret = Invitation::read(&self.token).ok().and_then(|invitation| invitation.secret);
        let [first, second, ..] = secret.map(|secret| access::hash(secret.expose())).unwrap_or_default();
        writeln!(
            out,
            "echo {} | cluster-follow cluster-{first:02x}{second:02x} run --init - --ipfs embedded --storage-max 10GB",
            self.token
        )
    }
}

impl Text for Followers {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        if self.followers.is_empty() {
            return writeln!(
                out,
                "no followers. With the Merkle-CRDT, `cluster-ctl followers open` prints the line for volunteers"
            );
        }
        let total = self.coverage.iter().sum::<u64>().max(1) as f64;
        let part =
            |pins: u64| format!("{} ({:.1} %)", amount(pins, ("pin", "pins")), 100.0 * pins as f64 / total);
        let ago = |time: Timestamp| relative(time.unix_seconds(), now());
        let mut followers = Vec::from_iter(&self.followers);
        followers.sort_by_key(|follower| &follower.peername);
        for follower in followers {
            write!(out, "{} | {} | ", follower.peer.as_str(), follower.peername)?;
            match &follower.share {
                Some(share) => {
                    write!(
                        out,
                        "{}, {}",
                        part(share.pins),
                        ByteSize::readable(share.bytes, share.limit.unwrap_or(0))
                    )?;
                    share
                        .limit
                        .map_or(Ok(()), |limit| write!(out, " of {}", ByteSize::readable(limit, limit)))?;
                }
                None => write!(out, "share not known")?,
            }
            let state = if follower.online { "" } else { "OFFLINE, " };
            write!(
                out,
                " | {state}heard {} | {}",
                ago(follower.last_contact),
                follower.check.to_uppercase()
            )?;
            if !follower.checked_at.is_zero() {
                write!(out, ", checked {}", ago(follower.checked_at))?;
            }
            writeln!(out, "{}{}", if follower.detail.is_empty() { "" } else { ": " }, follower.detail)?;
        }
        writeln!(out, "volunteer copies{}:", if self.estimated { ", estimated from a sample" } else { "" })?;
        for (copies, pins) in ["0", "1", "2", "3 or more"].into_iter().zip(self.coverage) {
            writeln!(out, "  > {copies:<9} : {}", part(pins))?;
        }
        writeln!(
            out,
            "A check proves that a follower can send a block, not that it stores it: it may fetch it from elsewhere."
        )
    }
}
