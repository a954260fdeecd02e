//! The flags of all commands (reference/cluster-ctl.md#global-flags).

use clap::Args;
use cluster_client::go_duration::{self, DurationError};
use std::{convert::Infallible, fmt, ops::Deref, str::FromStr, time::Duration};

/// Flags of all commands.
#[derive(Debug, Args)]
pub(crate) struct GlobalArgs {
    /// Comma-separated list of REST API addresses or URLs; the first peer that answers is used
    #[arg(short = 'l', long, value_name = "multiaddr|URL", default_value = "/ip4/127.0.0.1/tcp/9094")]
    pub(crate) host: String,
    /// Cluster secret (32 bytes in hexadecimal); only needed for hosts that end in /p2p/<peer ID>
    #[arg(long, value_name = "hex", default_value = "", hide_default_value = true)]
    pub(crate) secret: HiddenText,
    /// Read the cluster secret from this file
    #[arg(long, value_name = "path", conflicts_with = "secret")]
    pub(crate) secret_file: Option<std::path::PathBuf>,
    /// Use HTTPS
    #[arg(short = 's', long)]
    pub(crate) https: bool,
    /// Do not verify the server's TLS certificate
    #[arg(long)]
    pub(crate) no_check_certificate: bool,
    /// Output format: text or json
    #[arg(long, visible_alias = "enc", value_name = "format", default_value = "text")]
    pub(crate) encoding: String,
    /// Time limit of each request, in seconds or as a duration such as 5m; 0 means none
    #[arg(short = 't', long, value_name = "seconds", default_value = "0", value_parser = seconds_or_duration)]
    pub(crate) timeout: Duration,
    /// Which pinset to show: "local" is the contacted peer's own, "strong" has every change acknowledged so far (Raft
    /// only)
    #[arg(long, value_name = "local|strong", default_value = "local")]
    pub(crate) consistency: Consistency,
    /// Print to standard error which hosts are tried
    #[arg(short = 'd', long)]
    pub(crate) debug: bool,
    /// Basic authentication: <user>[:<password>]; implies --https for other machines unless --force-http
    #[arg(
        long,
        value_name = "credentials",
        env = "CLUSTER_CREDENTIALS",
        hide_env_values = true,
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) basic_auth: HiddenText,
    /// A token of "token create"; implies --https for other machines unless --force-http
    #[arg(long, value_name = "token", env = "CLUSTER_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<HiddenText>,
    /// Use plain HTTP even with --basic-auth or --token
    #[arg(short = 'f', long)]
    pub(crate) force_http: bool,
    /// Print the version
    #[arg(short = 'v', long, action = clap::ArgAction::Version)]
    version: Option<bool>,
}

/// How recent the pinset in the answers must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Consistency {
    /// The pinset as the contacted peer has it now
    Local,
    /// A pinset with every change that any peer acknowledged before the request
    Strong,
}

fn seconds_or_duration(text: &str) -> Result<Duration, DurationError> {
    text.parse().map(Duration::from_secs).or_else(|_| go_duration::parse(text))
}

/// A secret or a password on the command line.
#[derive(Clone, Default)]
pub(crate) struct HiddenText(String);

impl FromStr for HiddenText {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.to_owned()))
    }
}

impl From<String> for HiddenText {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl Deref for HiddenText {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for HiddenText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("XXX_hidden_XXX")
    }
}
