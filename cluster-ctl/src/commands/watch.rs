//! The `watch` command, which prints pinset and status changes as they happen (reference/cluster-ctl.md#status).

use crate::{
    failure::Failure,
    session::Session,
    text::{Text, cid},
};
use clap::Args;
use cluster_client::{Client, ClientError, Host, Lines, api_types::Event};
use std::{
    io::{self, Write},
    time::Duration,
};
use tokio::time::sleep;

/// Flags of `watch`.
#[derive(Debug, Args)]
pub(crate) struct WatchArgs {
    /// Start after the change with this cursor; "oldest" starts with the oldest change that the peer keeps
    #[arg(long, value_name = "cursor")]
    cursor: Option<String>,
    /// Stop after the latest change instead of waiting for more
    #[arg(long)]
    no_follow: bool,
}

/// Delay before reconnecting after the connection is lost.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Prints events as they arrive. If the connection drops, reconnects and resumes after the last event. It never fails
/// over to another peer, because a cursor is only valid on the peer that issued it.
pub(super) async fn watch(session: &mut Session, args: WatchArgs) -> Result<(), Failure> {
    let follow = !args.no_follow;
    let mut reader = Reader { cursor: args.cursor, host: None, follow };
    let mut lines = reader.open(&session.client).await?;
    loop {
        match lines.next().await {
            Some(Ok(event)) => {
                reader.cursor = Some(event.cursor.clone());
                // An event without a CID only advances the cursor. Print it anyway when not following, so that the user
                // has a cursor to resume from.
                if event.cid.is_some() || !follow {
                    session.output.line(&event)?;
                }
            }
            Some(Err(ClientError::Transport { .. })) | None if follow => {
                lines = reader.reopen(&session.client).await?
            }
            Some(Err(error)) => return Err(error.into()),
            None => return Ok(()),
        }
    }
}

struct Reader {
    cursor: Option<String>,
    host: Option<Host>,
    follow: bool,
}

impl Reader {
    async fn open(&mut self, client: &Client) -> Result<Lines<Event>, ClientError> {
        let lines = match &self.host {
            Some(host) => client.only(host.clone()).events(self.cursor.as_deref(), self.follow).await?,
            None => client.events(self.cursor.as_deref(), self.follow).await?,
        };
        self.host = Some(lines.host().clone());
        Ok(lines)
    }

    async fn reopen(&mut self, client: &Client) -> Result<Lines<Event>, ClientError> {
        let mut reported = false;
        loop {
            // Sleep even before the first attempt, to avoid a busy loop if the peer keeps accepting and closing
            // connections.
            sleep(RETRY_PAUSE).await;
            match self.open(client).await {
                Err(error @ ClientError::Transport { .. }) => {
                    if !std::mem::replace(&mut reported, true) {
                        eprintln!("lost the connection to the peer, trying again every second: {error}");
                    }
                }
                other => return other,
            }
        }
    }
}

impl Text for Event {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Some(pin) = &self.cid else { return writeln!(out, "{} | cursor {}", self.kind, self.cursor) };
        let what = match &self.status {
            Some(status) => status.to_uppercase(),
            None => self.kind.clone(),
        };
        writeln!(out, "{} | {} | {what} | cursor {}", cid(pin), self.time, self.cursor)
    }
}
