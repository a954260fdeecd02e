//! The flags of all commands (reference/cluster-ctl.md#global-flags).

use crate::{
    contexts::{Context, Contexts, DEFAULT},
    failure::Failure,
    hidden_text::HiddenText,
};
use clap::Args;
use cluster_client::go_duration::{self, DurationError};
use std::{
    env,
    io::{self, IsTerminal},
    time::Duration,
};

/// Flags of all commands.
#[derive(Debug, Args)]
pub(crate) struct GlobalArgs {
    /// Comma-separated list of REST API addresses or URLs; the first peer that answers is used [default: the current context,
    /// at first /ip4/127.0.0.1/tcp/9094] [env: CLUSTER_HOST]
    #[arg(short = 'l', long, value_name = "multiaddr|URL")]
    pub(crate) host: Option<String>,
    /// Use the host and the credentials that "context add" has stored under this name
    #[arg(long, value_name = "name", conflicts_with = "host")]
    context: Option<String>,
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
    /// Output format: text, table or json [default: text; table at a terminal with a context] [env: CLUSTER_ENCODING]
    #[arg(long, visible_alias = "enc", value_name = "format")]
    encoding: Option<String>,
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

impl GlobalArgs {
    /// Returns how to reach the cluster: the selected context, overridden by the flags. A host that is given directly has no
    /// context, so stored credentials never go to it.
    pub(crate) fn connection(&self) -> Result<Context, Failure> {
        let selected = match (&self.context, self.host.clone().or_else(host_variable)) {
            (Some(name), _) => Contexts::load()?.get(name)?,
            (None, Some(host)) => Context::at(&host),
            (None, None) => Contexts::load().and_then(|contexts| contexts.get(contexts.current()))?,
        };
        let (token, basic_auth) = match self.has_credentials() {
            true => (self.token.clone(), Some(self.basic_auth.clone())),
            false => (selected.token, selected.basic_auth),
        };
        Ok(Context {
            host: selected.host,
            https: self.https || selected.https,
            no_check_certificate: self.no_check_certificate || selected.no_check_certificate,
            force_http: self.force_http || selected.force_http,
            secret_file: self.secret_file.clone().or(selected.secret_file.filter(|_| self.secret.is_empty())),
            basic_auth: basic_auth.filter(|credentials| !credentials.is_empty()),
            token: token.filter(|token| !token.trim().is_empty()),
        })
    }

    /// A terminal alone does not select tables, because scripts run under `docker exec -t`.
    pub(crate) fn encoding(&self) -> &str {
        let has_context = || match &self.context {
            Some(_) => true,
            None if self.host.is_some() || host_variable().is_some() => false,
            None => Contexts::load().is_ok_and(|contexts| contexts.current() != DEFAULT),
        };
        // A variable of this name with another value is some other program's.
        let variable = env::var("CLUSTER_ENCODING").unwrap_or_default();
        let chosen = ["text", "table", "json"].into_iter().find(|format| *format == variable);
        match self.encoding.as_deref().or(chosen) {
            Some(format) => format,
            None if io::stdout().is_terminal() && has_context() => "table",
            None => "text",
        }
    }

    pub(crate) fn has_credentials(&self) -> bool {
        !self.basic_auth.is_empty() || self.token.as_ref().is_some_and(|token| !token.trim().is_empty())
    }
}

/// clap does not read this variable, because it would then conflict with `--context`.
pub(crate) fn host_variable() -> Option<String> {
    env::var("CLUSTER_HOST").ok().filter(|host| !host.trim().is_empty())
}

/// How recent the pinset in the answers must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Consistency {
    /// The pinset as the contacted peer has it now
    Local,
    /// A pinset with every change that any peer acknowledged before the request
    Strong,
}

pub(crate) fn seconds_or_duration(text: &str) -> Result<Duration, DurationError> {
    text.parse().map(Duration::from_secs).or_else(|_| go_duration::parse(text))
}
