//! The commands `followers open` and `followers ls` (reference/followers.md).

use crate::{cli::FollowersCommand, failure::Failure, session::Session};
use std::{fs, path::Path};

const DISCLOSED: &str = "Whoever has it can read all content and every pin's name and metadata, also those of tenants, and \
                         sees the addresses of the peers. They get no tokens or keys, and can change nothing.";

pub(super) async fn followers(
    Session { client, output }: &mut Session,
    command: FollowersCommand,
) -> Result<(), Failure> {
    let FollowersCommand::Open { output: file } = command else {
        return Ok(output.object(&client.followers().await?)?);
    };
    let cannot_write = |path: &Path, cause: &dyn std::fmt::Display| {
        Failure::client("writing the configuration", format!("{}: {cause}", path.display()))
    };
    if let Some(path) = file.as_ref().filter(|path| path.with_file_name("identity.json").exists()) {
        return Err(cannot_write(path, &"that is the folder of a peer; name another"));
    }
    let invitation = client.open_to_followers().await?;
    output.note(&"The cluster is open. A volunteer follows it with this line, and a size of their choice:");
    output.object(&invitation)?;
    output.note(&DISCLOSED);
    invitation.notes.iter().for_each(|note| output.note(note));
    if let Some(path) = file {
        let target = path.canonicalize().unwrap_or_else(|_| path.clone());
        cluster_runtime::keep_copy_if_changed(&target, invitation.config.as_bytes())
            .and_then(|()| fs::write(&path, &invitation.config))
            .map_err(|error| cannot_write(&path, &error))?;
        output.note(&format!("Wrote {}, which gives the same access. Publish it at a URL, for `cluster-follow NAME run --init URL`.", path.display()));
    }
    Ok(())
}
