//! `init`: creates a base folder with a configuration, identity and peerstore (reference/cluster-service.md#init).

mod choices;
mod console;
mod error;
mod hidden_input;
pub(crate) mod join;
pub(crate) mod kubo_hint;
mod password;
mod previous;
mod prompt;

pub use error::InitError;
pub use join::{JoinArgument, JoinError};
pub use prompt::{PromptError, confirm, confirm_on_terminal};

use choices::{parse_consensus, parse_datastore, parse_format, parse_peers, peers_named};
use cluster_config::{
    ALL_IS_PUBLIC, Config, ConfigError, ConfigFiles, ConfigFormat, ConsensusConfig, ConsensusKind,
    DOMAINS_VARIABLE, Environment, ExecutionLock, Identity, IpfsKind, SourceUrl, TrustedPeers, source_text,
};
use cluster_core::{ClusterSecret, Multiaddr, policy::SITE, secret::SecretKind, text};
use cluster_datastore::EngineKind;
use cluster_runtime::{PRIVATE, keep_folder_private, make_private_folder, replace_keeping_copy};
use rand::{TryRng, rngs::SysRng};
use std::{
    collections::BTreeSet,
    fmt::Write,
    io::IsTerminal,
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// The arguments of the `init` command.
#[derive(Debug, Clone)]
pub struct InitOptions {
    /// The folder to initialise.
    pub base: PathBuf,
    /// Name of the consensus (`--consensus`): `crdt`, the default, or `raft`.
    pub consensus: Option<String>,
    /// Name of the datastore (`--datastore`). Defaults to fjall. When writing a `service.json`, it defaults to pebble
    /// instead, so that Go IPFS Cluster can use the file too.
    pub datastore: Option<String>,
    /// What holds the content (`--ipfs`). Defaults to Kubo.
    pub ipfs: Option<IpfsKind>,
    /// Whether the embedded node joins the public IPFS network (`--public`).
    pub public: bool,
    /// The names that get certificates for HTTPS (`--domain`).
    pub domains: Vec<String>,
    /// The folders for the content (`--disk`).
    pub disks: Vec<cluster_config::NodeDisk>,
    /// Whether the web page and the APIs are served under the domain too.
    pub console: bool,
    /// Format of the configuration file (`--format`): `toml` or `json`.
    pub format: String,
    /// Peers to trust and to connect to, separated by commas (`--peers`).
    pub peers: String,
    /// Listen on random unused ports instead of the default ports (`--randomports`).
    pub random_ports: bool,
    /// Overwrite an existing configuration without asking (`--force`).
    pub force: bool,
    /// Ask for the cluster secret instead of making a new one (`--custom-secret`).
    pub custom_secret: bool,
    /// A file with the users of all APIs, or `-` for standard input (`--credentials-file`).
    pub credentials_file: Option<PathBuf>,
    /// URL from which the peer fetches its configuration at each start.
    pub source_url: Option<String>,
    /// The invitation to a cluster (`--join`).
    pub join: Option<JoinArgument>,
    /// The value of the tag `group` (`--site`).
    pub site: Option<String>,
}

impl InitOptions {
    fn ipfs(&self) -> IpfsKind {
        self.ipfs.unwrap_or(IpfsKind::Kubo)
    }
}

/// Creates or overwrites the files in a base folder, keeping any existing identity, and reports on standard error.
/// Returns the new settings with the folder still locked. Returns `None` if at most passwords were changed, or if the settings
/// come from a URL (which `init` does not fetch).
///
/// # Errors
/// An argument, the environment or the secret is not valid; then nothing is written. Each file is written completely or
/// not at all.
pub fn init(
    options: &InitOptions,
    environment: &Environment,
) -> Result<Option<(Config, Identity, ExecutionLock)>, InitError> {
    let options = &previous::with_its_kinds(options);
    if options.public && options.ipfs() != IpfsKind::Embedded {
        return Err(InitError::PublicKubo);
    }
    let without_flags = environment;
    let environment = &with_domains(options, environment)?;
    let is_piped = |path: Option<&Path>| path == Some(Path::new("-")) && !std::io::stdin().is_terminal();
    if is_piped(options.credentials_file.as_deref())
        && is_piped(options.join.as_ref().map(|word| word.0.as_ref()))
    {
        return Err(InitError::Credentials(
            "--join reads standard input too: name a file for one of them".to_owned(),
        ));
    }
    let invitation = options.join.as_ref().map(JoinArgument::read).transpose()?;
    let credentials = options.credentials_file.as_deref().map(read_credentials).transpose()?;
    let protect = |config: &mut Config| {
        credentials.iter().try_for_each(|text| config.protect_apis(text)).map_err(InitError::Credentials)
    };
    // An invitation works once, so a mistake must show before it is used.
    if credentials.is_some() {
        protect(&mut Config::initial(&options.base, environment).map_err(InitError::Environment)?)?;
    }
    let consensus = parse_consensus(options.consensus.as_deref().unwrap_or("crdt"))?;
    let format = parse_format(&options.format)?;
    let source = options.source_url.as_deref().map(SourceUrl::parse).transpose()?;
    let mut peers = parse_peers(&options.peers, consensus)?;
    let datastore = options.datastore.as_deref().unwrap_or(match format {
        ConfigFormat::Toml => "fjall",
        ConfigFormat::Json => "pebble",
    });
    let (engine, note) = parse_datastore(datastore)?;

    if let Some(users) = &credentials
        && password::set_alone(options, engine, users, without_flags)?
    {
        return Ok(None);
    }

    let base = &options.base;
    make_private_folder(base).map_err(|source| InitError::Write { path: base.clone(), source })?;
    keep_folder_private(base);
    let lock = ExecutionLock::acquire(base)?;
    let files = ConfigFiles::of(base);
    if files.may_overwrite(format)? && !options.force {
        previous::announce(options);
        let question = "The configuration file will be overwritten. Continue? [y/n]:";
        if !confirm_on_terminal(question)? {
            return Ok(None);
        }
    }

    let old = Config::stored(base);
    let had_file = Config::file(base).is_ok();
    // Loading saves the identity that an old `service.json` has inside it.
    let new_identity =
        match Identity::path(base).exists() || Identity::load(base, &Environment::default()).is_ok() {
            true => None,
            false => Some(Identity::for_new_peer(environment)?),
        };
    let own_id = || {
        new_identity
            .as_ref()
            .map_or_else(|| Identity::load(base, environment).map(|old| old.id()), |new| Ok(new.id()))
    };
    let welcome = match invitation {
        Some(invitation) => Some(join::accept(invitation, own_id()?)?),
        None => None,
    };
    let consensus = welcome.as_ref().map_or(consensus, join::Welcome::consensus);
    // With Kubo, the peer has no gateway to serve under the domain.
    let shares_domain = welcome.as_ref().filter(|_| options.ipfs() == IpfsKind::Embedded || options.console);
    let environment =
        &shares_domain.map_or_else(|| environment.clone(), |welcome| welcome.with_domain(environment));
    let mut config = match source {
        None => configure(options, (engine, consensus), &peers, environment)?,
        Some(_) => Config::initial(base, environment).map_err(InitError::Environment)?,
    };
    protect(&mut config)?;
    if let Some(old) = &old {
        previous::keep_places(old, &mut config, base);
    }
    if let Some(old) = old.as_ref().filter(|_| credentials.is_some()) {
        previous::carry_over(old, &mut config, options, environment);
    }
    if let Some(site) = &options.site {
        config.informers.tags.get_or_insert_default().tags.insert(SITE.to_owned(), site.clone());
    }
    if !options.disks.is_empty() {
        let disks = &mut config.embedded.as_mut().ok_or(InitError::DisksWithoutNode)?.disks;
        disks.clone_from(&options.disks);
        // In the configuration, a relative path would begin at the peer's folder.
        for disk in disks {
            disk.folder = std::path::absolute(&disk.folder).unwrap_or_else(|_| disk.folder.clone());
        }
    }
    if options.console {
        console::open(&mut config, base, welcome.as_ref().and_then(|welcome| welcome.users.clone()))?;
    } else if let Some(welcome) = welcome.as_ref().filter(|welcome| welcome.needs_password()) {
        console::protect_invited(&mut config, base, welcome.users.clone())?;
    }
    // It is written before the configuration: without it, a Raft peer would begin a cluster of its own.
    match &welcome {
        Some(welcome) => {
            welcome.apply(&mut config);
            peers.push(welcome.address.clone());
            write(base.join(join::FILE), format!("{}\n", welcome.address).as_bytes())?;
        }
        None => drop(std::fs::remove_file(base.join(join::FILE))),
    }
    if let Some(url) = &source {
        if options.ipfs() == IpfsKind::Embedded {
            eprintln!("ignoring --ipfs: the configuration at {url} says what holds the content");
        }
        if !options.domains.is_empty() {
            eprintln!("ignoring --domain: the configuration at {url} says which names get certificates");
        }
        if options.random_ports || options.custom_secret || !peers.is_empty() {
            eprintln!(
                "ignoring command-line options for ports, secret and trusted peers: these settings come from the \
                 configuration at {url}"
            );
        }
    } else if let Some(note) = note {
        eprintln!("{note}");
    }
    let text = match (&source, format) {
        (Some(url), format) => source_text(url, format),
        (None, ConfigFormat::Toml) => config.to_toml(),
        (None, ConfigFormat::Json) => config.to_json(datastore),
    };
    let path = files.path(format);
    write(path.to_owned(), text.as_bytes())?;
    eprintln!("configuration written to {}.", path.display());
    if had_file {
        previous::warn_of_changes(old.as_ref(), &config, options);
    }
    if let Some(identity) = new_identity {
        identity.save(base)?;
        eprintln!("new identity written to {}", Identity::path(base).display());
    }
    let peerstore = base.join(&config.cluster.peerstore_file);
    if credentials.is_none() || !peers.is_empty() || !peerstore.exists() {
        write_peerstore(peerstore, &peers)?;
    }
    if source.is_some() {
        return Ok(None);
    }
    welcome.inspect(|welcome| welcome.report(&config));
    config.half_protected().inspect(|warning| eprintln!("warning: {warning}"));
    if config.embedded.as_ref().is_some_and(|node| node.public) {
        eprintln!("{ALL_IS_PUBLIC}");
    }
    if let Some(https) = config.https.as_ref().filter(|https| https.ssl_cert_file.is_none()) {
        eprintln!(
            "this peer will order certificates for {} from {}, and so accept its terms of service. Let the names lead to \
             this machine, and open the ports 80 and 443. Everybody can then read the content whose CID they know",
            https.domains.join(", "),
            https.acme_directory
        );
    }
    if options.ipfs() == IpfsKind::Kubo {
        // Without these flags, the command would undo the join and the password.
        let join = if options.join.is_some() { " --join <a new invitation>" } else { "" };
        let password = if credentials.is_some() { " --credentials-file <file>" } else { "" };
        let command = format!("init --force --ipfs embedded{join}{password}");
        kubo_hint::print_if_absent(&config.ipfshttp.node_multiaddress, &command);
    }
    Ok(Some((config, Identity::load(base, environment)?, lock)))
}

/// `--domain` stands for a variable.
fn with_domains(options: &InitOptions, environment: &Environment) -> Result<Environment, InitError> {
    let mut seen = BTreeSet::new();
    let names = Vec::from_iter(options.domains.iter().map(String::as_str).filter(|name| seen.insert(*name)));
    if names.is_empty() {
        return Ok(environment.clone());
    }
    let environment = environment.clone().with([(DOMAINS_VARIABLE, names.join(","))]);
    if let Err(ConfigError::Mistakes { mistakes, .. }) = Config::initial(&options.base, &environment)
        && let Some(mistake) = mistakes.into_iter().find(|mistake| mistake.key == "api.https.domains")
    {
        return Err(InitError::Domain(mistake.problem));
    }
    Ok(environment)
}

/// Builds the new configuration, including the cluster secret, from defaults, environment variables and `options`.
fn configure(
    options: &InitOptions,
    (engine, consensus): (EngineKind, ConsensusKind),
    peers: &[Multiaddr],
    environment: &Environment,
) -> Result<Config, InitError> {
    let mut config = match previous::settings_to_keep(options, (engine, consensus), environment) {
        Some(old) => old,
        None => Config::initial_with(engine, consensus, options.ipfs(), &options.base, environment)
            .map_err(InitError::Environment)?,
    };
    if let Some(node) = &mut config.embedded {
        node.public |= options.public;
    }
    if options.random_ports {
        config.randomize_ports(environment).map_err(InitError::Ports)?;
    }
    if options.custom_secret {
        let text = prompt::secret_on_terminal().map_err(InitError::AskSecret)?;
        config.cluster.secret = Some(ClusterSecret::parse_hex(&text)?);
        config.cluster.secret_file = None;
    } else if !is_secret_given(&config, environment) {
        let mut bytes = Zeroizing::new([0; 32]);
        SysRng
            .try_fill_bytes(&mut *bytes)
            .map_err(|error| InitError::Random(std::io::Error::other(error)))?;
        config.cluster.secret = Some(ClusterSecret::from_bytes(*bytes).marked(SecretKind::Private));
    }
    let named = peers_named(peers);
    if !named.is_empty() {
        match &mut config.consensus {
            ConsensusConfig::Crdt(crdt) => crdt.trusted_peers = TrustedPeers::Only(named),
            ConsensusConfig::Raft(raft) => raft.init_peerset = named,
        }
    }
    Ok(config)
}

fn is_secret_given(config: &Config, environment: &Environment) -> bool {
    environment.get("CLUSTER_SECRET").is_some() || config.cluster.secret_file.is_some()
}

fn read_credentials(file: &Path) -> Result<Zeroizing<String>, InitError> {
    let read = prompt::secret_from(file, "Enter user:password for the APIs: ", text::decode, |_| true);
    read.map_err(|error| InitError::Credentials(error.to_string()))
}

fn write_peerstore(path: PathBuf, peers: &[Multiaddr]) -> Result<(), InitError> {
    let text = peers.iter().fold(String::new(), |mut text, address| {
        let _ = writeln!(text, "{address}");
        text
    });
    let place = path.display().to_string();
    write(path, text.as_bytes())?;
    match peers.len() {
        0 => eprintln!("new empty peerstore written to {place}."),
        entries => eprintln!("peerstore written to {place} with {entries} entries."),
    }
    Ok(())
}

fn write(path: PathBuf, bytes: &[u8]) -> Result<(), InitError> {
    replace_keeping_copy(&path, PRIVATE, bytes).map_err(|source| InitError::Write { path, source })
}
