//! The commands that touch the key of a name: `name export`, `name import` and `name rm`.

use super::{
    Address,
    options::{WhichName, names_of, print_notes},
};
use crate::{failure::Failure, output::Output, session::Session};
use clap::ValueEnum;
use cluster_client::KeyFormat;
use cluster_runtime::{NewFile, PRIVATE};
use std::{
    fs::File,
    io::{self, IsTerminal, Read, Write},
    path::Path,
};

/// The formats of `ipfs key export`.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum KeyFormatArg {
    Libp2pProtobufCleartext,
    PemPkcs8Cleartext,
}

/// An RSA key of 8192 bits takes 7 KiB as PEM.
const MAX_KEY_FILE: u64 = 16 << 10;

pub(super) async fn export(
    session: &mut Session,
    which: &WhichName,
    path: &Path,
    format: KeyFormatArg,
) -> Result<(), Failure> {
    const DOING: &str = "exporting the key";
    let is_piped = path == Path::new("-");
    if is_piped && io::stdout().is_terminal() {
        return Err(Failure::client(DOING, "a private key is not shown on a terminal: give a file with -o"));
    }
    if !is_piped && path.symlink_metadata().is_ok() {
        return Err(Failure::client(DOING, format!("{} exists, and is not overwritten", path.display())));
    }
    let format = match format {
        KeyFormatArg::Libp2pProtobufCleartext => KeyFormat::Protobuf,
        KeyFormatArg::PemPkcs8Cleartext => KeyFormat::Pem,
    };
    let key = names_of(session, which).export_key(&which.name, format).await;
    if is_piped {
        // An error must not end up where the key is expected, and a closed pipe is no success here.
        let key = key.map_err(|error| Failure::client(DOING, error))?;
        let written = session.output.bytes(&key).and_then(|()| session.output.flush());
        return written.map_err(|error| Failure::client(DOING, error));
    }
    write_new(path, &key?).map_err(|error| Failure::client(DOING, format!("{}: {error}", path.display())))?;
    session.output.note(&format!(
        "{} is a secret: whoever has it can publish as {}",
        path.display(),
        which.name
    ));
    Ok(())
}

/// Syncs the file, because the key may be removed from the cluster next.
fn write_new(path: &Path, key: &[u8]) -> io::Result<()> {
    let mut new = NewFile::beside(path, PRIVATE)?;
    new.file().write_all(key).and_then(|()| new.create())
}

pub(super) async fn import(
    session: &mut Session,
    which: &WhichName,
    path: &Path,
    sequence: Option<u64>,
) -> Result<(), Failure> {
    let key = read_key(path)
        .map_err(|error| Failure::client("reading the key", format!("{}: {error}", path.display())))?;
    session.output.progress().set_message("looking for the key's last record");
    let name = names_of(session, which).import_key(&which.name, key.into(), sequence).await?;
    print_notes(&mut session.output, &name);
    Ok(session.output.object(&Address(&name))?)
}

fn read_key(path: &Path) -> io::Result<Vec<u8>> {
    let file: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut key = Vec::new();
    if file.take(MAX_KEY_FILE + 1).read_to_end(&mut key)? as u64 > MAX_KEY_FILE {
        return Err(io::Error::other("it is too large to be a key"));
    }
    Ok(key)
}

pub(super) async fn remove(session: &mut Session, which: &WhichName, force: bool) -> Result<(), Failure> {
    if !force {
        confirm(session, which).await?;
    }
    names_of(session, which).remove_with_key(&which.name).await?;
    session.output.note(&format!("{} is removed, and its key is gone for good", which.name));
    Ok(())
}

async fn confirm(session: &mut Session, which: &WhichName) -> Result<(), Failure> {
    const DOING: &str = "removing the name";
    let address = names_of(session, which).get(&which.name).await?.address;
    let warning = format!(
        "this deletes the key of {address} for good, and unpins its versions. `name export` saves the key"
    );
    if !Output::can_ask() {
        return Err(Failure::client(DOING, format!("{warning}. Confirm with --force")));
    }
    match session.output.ask(&[&warning, &format!("type {} to remove it:", which.name)]).await == which.name {
        true => Ok(()),
        false => Err(Failure::client(DOING, "that is not its name, so nothing was removed")),
    }
}
