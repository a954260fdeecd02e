//! The `publish` and `name rollback` commands (reference/cluster-ctl.md#names).

use super::{
    Address,
    options::{SettingsArgs, WhichName, print_notes, settings_of},
};
use crate::{
    commands::upload::{self, TransferArgs},
    failure::Failure,
    parse::parse_path,
    progress::upload_summary,
    session::Session,
};
use clap::Args;
use cluster_client::{
    Client, Host, IpfsPath, NameSettings,
    api_types::{self, Name},
};
use cluster_transfer::{Hidden, Source, UploadError, UploadEvent};
use std::{
    io::{self, IsTerminal},
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};
use tokio::task::JoinHandle;

/// Flags of `publish`.
#[derive(Debug, Args)]
pub(crate) struct PublishArgs {
    #[command(flatten)]
    which: WhichName,
    /// What to publish: a folder, a file, or /ipfs/<CID>[/path]
    #[arg(value_name = "path")]
    path: PathBuf,
    #[command(flatten)]
    transfer: TransferArgs,
    #[command(flatten)]
    settings: SettingsArgs,
}

const READING: &str = "reading what to publish";
const WAITING: &str = "waiting for the copies";

pub(crate) async fn publish(session: &mut Session, args: PublishArgs) -> Result<(), Failure> {
    let WhichName { name, tenant } = &args.which;
    let settings = settings_of(&session.client, args.settings).await?;
    let names = session.client.names(tenant.as_deref());
    let (published, gateway) = match ipfs_path(&args.path)? {
        Some(path) => {
            session.output.progress().set_message(WAITING);
            (names.publish(name, &path, &settings).await?, find_gateway(session.client.clone()))
        }
        None => upload(session, &args.which, settings, &args.path, args.transfer).await?,
    };
    report(session, &published, gateway).await
}

pub(super) async fn roll_back(
    session: &mut Session,
    which: WhichName,
    version: Option<u64>,
) -> Result<(), Failure> {
    session.output.progress().set_message(WAITING);
    let name = session.client.names(which.tenant.as_deref()).roll_back(&which.name, version).await?;
    report(session, &name, find_gateway(session.client.clone())).await
}

/// Returns `None` for a path on the disk.
fn ipfs_path(path: &Path) -> Result<Option<IpfsPath>, Failure> {
    match path.to_str() {
        Some(text) if text.starts_with("/ipfs/") => parse_path(text).map(Some),
        Some(text) if !path.exists() => Ok(parse_path(text).ok()),
        _ => Ok(None),
    }
}

async fn upload(
    session: &mut Session,
    which: &WhichName,
    settings: NameSettings,
    path: &Path,
    flags: TransferArgs,
) -> Result<(Name, JoinHandle<Option<String>>), Failure> {
    // The result of a build is often a link, and nobody means to publish only that.
    let real = if path.is_symlink() { path.canonicalize() } else { Ok(path.to_owned()) };
    let real = real.map_err(|error| Failure::client(READING, format!("{}: {error}", path.display())))?;
    let mut upload = flags.upload(vec![Source::Disk { path: real, name: b"root".to_vec() }]);
    upload.selection.hidden = Hidden::WellKnown;

    let mut transfer = upload.publish(&session.client, which.tenant.as_deref(), &which.name, settings);
    let mut gateway = None;
    while let Some(event) = transfer.next_event().await {
        // Not before the files are checked: a mistake is refused without any request.
        if matches!(event, UploadEvent::AttemptBegan(_)) {
            gateway.get_or_insert_with(|| find_gateway(session.client.clone()));
        }
        upload::show(&event, Hidden::WellKnown, &mut session.output);
    }
    let uploaded = transfer.await.map_err(|error| match error {
        UploadError::NoFiles => Failure::client(
            READING,
            format!("{} has no files, and an empty folder is not published", path.display()),
        ),
        error => upload::failure(error, READING, READING),
    })?;
    let progress = &uploaded.progress;
    let for_scripts = || format!("sent {} of {} bytes", progress.sent, progress.handled);
    session.output.note(&if io::stderr().is_terminal() { upload_summary(progress) } else { for_scripts() });
    Ok((uploaded.answer, gateway.unwrap_or_else(|| find_gateway(session.client.clone()))))
}

/// Asks in the background, since a distant peer takes some round trips. A failure says nothing about the publication.
fn find_gateway(client: Client) -> JoinHandle<Option<String>> {
    tokio::spawn(
        async move { gateway_url(&client.answering_host().await.ok()?, client.session().await.ok()?) },
    )
}

async fn report(
    session: &mut Session,
    name: &Name,
    gateway: JoinHandle<Option<String>>,
) -> Result<(), Failure> {
    let output = &mut session.output;
    let address = &name.address;
    let gateway = gateway.await.ok().flatten();
    output.progress().end();
    if let Some(current) = name.versions.first() {
        let restores = current.restores.map(|earlier| format!(", as version {earlier}")).unwrap_or_default();
        output.note(&format!("version {} of {} is {}{restores}", current.version, name.name, current.cid));
        if let Some(gateway) = gateway {
            output.note(&format!("  link          {gateway}{address}"));
            output.note(&format!("  this version  {gateway}/ipfs/{}", current.cid));
        }
    }
    let record = |domain: &str| format!("  DNSLink       _dnslink.{domain}. TXT \"dnslink={address}\"");
    for domain in &name.domains {
        output.note(&format!("  domain        {domain}"));
        output.note(&record(domain));
    }
    if name.domains.is_empty() {
        output.note(&record("<your domain>"));
    }
    print_notes(output, name);
    Ok(output.object(&Address(name))?)
}

/// Returns where the gateway of `peer` is. One that listens on all addresses is reached like the peer's API.
fn gateway_url(api: &Host, peer: api_types::Session) -> Option<String> {
    if !peer.gateway_url.is_empty() {
        return Some(peer.gateway_url.trim_end_matches('/').to_owned());
    }
    let ["", _, ip, "tcp", port, ..] = Vec::from_iter(peer.gateway.split('/'))[..] else { return None };
    let ip = ip.parse::<IpAddr>().ok()?;
    let port = port.parse().ok()?;
    match api {
        // On the user's machine, that address leads elsewhere.
        _ if ip.is_loopback()
            && (matches!(api, Host::Libp2p { .. }) || !crate::session::is_safe_without_tls(api)) =>
        {
            None
        }
        _ if !ip.is_unspecified() => Some(format!("http://{}", SocketAddr::new(ip, port))),
        Host::Tcp(address) => Some(format!("http://{}", SocketAddr::new(address.ip(), port))),
        Host::Dns { name, .. } => Some(format!("http://{name}:{port}")),
        Host::Unix(_) => Some(format!("http://localhost:{port}")),
        Host::Libp2p { .. } => None,
    }
}
