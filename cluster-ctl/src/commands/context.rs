//! The `context` commands (reference/cluster-ctl.md#contexts). They contact no peer.

use crate::{
    contexts::{Context, Contexts, DEFAULT},
    failure::Failure,
    global_flags::{GlobalArgs, host_variable},
    hidden_text::HiddenText,
    hosts::Hosts,
    output::Output,
    table::{Row, Tone},
    text::Text,
};
use clap::Subcommand;
use cluster_client::api_types::core::text;
use serde::Serialize;
use std::io::{self, IsTerminal, Read, Write};

const ADDING: &str = "adding a context";

#[derive(Debug, Subcommand)]
pub(crate) enum ContextCommand {
    /// Store a host and its credentials under a name
    ///
    /// It needs --host, and also stores --https, --no-check-certificate, --force-http and --secret-file. A password or
    /// token is read from a prompt, or from standard input. A context of the same name is replaced.
    #[command(after_help = "context add home --host nas.local\n\
        context add work --host https://cluster.example --user ann\n\
        context add ci --host nas.local --with-token < token.txt")]
    Add {
        /// The name of the context
        #[arg(value_name = "name", value_parser = new_name)]
        name: String,
        /// Read this user's password, and store both
        #[arg(long, value_name = "name")]
        user: Option<String>,
        /// Read a token of "token create", and store it
        #[arg(long, conflicts_with = "user")]
        with_token: bool,
    },
    /// Send all further commands to the host of a context
    #[command(after_help = "context use work\ncontext use default")]
    Use {
        /// The context; "default" is the peer on this machine
        #[arg(value_name = "name")]
        name: String,
    },
    /// List the contexts
    #[command(after_help = "context ls")]
    Ls,
    /// Delete a context and its credentials
    #[command(after_help = "context rm work")]
    Rm {
        /// The context
        #[arg(value_name = "name")]
        name: String,
    },
}

fn new_name(text: &str) -> Result<String, &'static str> {
    match text {
        DEFAULT => Err("this is the name of the peer on this machine"),
        _ if text.starts_with(char::is_alphanumeric)
            && text.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c)) =>
        {
            Ok(text.to_owned())
        }
        _ => Err("use letters, digits, and after the first of them also - _ and ."),
    }
}

pub(super) async fn context(
    global: &GlobalArgs,
    command: ContextCommand,
    output: &mut Output,
) -> Result<(), Failure> {
    match command {
        ContextCommand::Add { name, user, with_token } => {
            let context = new_context(global, user.as_deref(), with_token).await?;
            if !with_token && user.is_none() && global.has_credentials() {
                output
                    .note(&"credentials from flags and variables are not stored: use --user or --with-token");
            }
            Contexts::update(|contexts| {
                contexts.stored.insert(name.clone(), context.clone());
                Ok(())
            })?;
            output.note(&format!(
                "stored. Select it with `context use {name}`, or for one command with --context {name}"
            ));
        }
        ContextCommand::Use { name } => {
            Contexts::update(|contexts| {
                contexts.get(&name)?;
                contexts.current = Some(name.clone());
                Ok(())
            })?;
            output.note(&format!("the current context is {name}"));
            warn_if_overridden(output);
        }
        ContextCommand::Ls => {
            let contexts = Contexts::load()?;
            for name in contexts.names() {
                output.object(&Listed::new(name, contexts.get(name)?, name == contexts.current()))?;
            }
            warn_if_overridden(output);
        }
        ContextCommand::Rm { name } => Contexts::update(|contexts| {
            contexts.get(&name)?;
            if contexts.stored.remove(&name).is_none() {
                return Err(Failure::client("removing a context", "the default context always exists"));
            }
            if contexts.current.take_if(|current| *current == name).is_some() {
                output.note(&format!("the current context is {DEFAULT}"));
            }
            Ok(())
        })?,
    }
    Ok(output.finish()?)
}

async fn new_context(global: &GlobalArgs, user: Option<&str>, with_token: bool) -> Result<Context, Failure> {
    let host =
        global.host.as_deref().ok_or_else(|| Failure::client(ADDING, "give its address with --host"))?;
    Hosts::parse(host).await?;
    if !global.secret.is_empty() {
        return Err(Failure::client(ADDING, "the cluster secret is not stored: give --secret-file instead"));
    }
    if user.is_some_and(|user| user.is_empty() || user.contains(':')) {
        return Err(Failure::client(
            ADDING,
            "--user takes only the name; the password is read from a prompt or standard input",
        ));
    }
    let secret_file = global.secret_file.as_ref().map(std::path::absolute).transpose();
    let password = |user| Ok::<_, Failure>(format!("{user}:{}", &*read_secret("password")?).into());
    Ok(Context {
        host: host.to_owned(),
        https: global.https,
        no_check_certificate: global.no_check_certificate,
        force_http: global.force_http,
        secret_file: secret_file.map_err(|error| Failure::client(ADDING, error))?,
        basic_auth: user.map(password).transpose()?,
        token: with_token.then(|| read_secret("token")).transpose()?,
    })
}

fn read_secret(what: &str) -> Result<HiddenText, Failure> {
    let failed =
        |problem: &dyn std::fmt::Display| Failure::client(ADDING, format!("reading the {what}: {problem}"));
    let typed = if io::stdin().is_terminal() {
        rpassword::prompt_password(format!("Enter the {what}: ")).map_err(|error| failed(&error))?
    } else {
        let mut bytes = Vec::new();
        io::stdin().read_to_end(&mut bytes).map_err(|error| failed(&error))?;
        text::decode(&bytes).map_err(|error| failed(&error))?
    };
    match typed.trim_end_matches(['\r', '\n']) {
        "" => Err(failed(&"it is empty")),
        secret if secret.contains('\n') => Err(failed(&"it has several lines")),
        secret => Ok(secret.to_owned().into()),
    }
}

fn warn_if_overridden(output: &mut Output) {
    if host_variable().is_some() {
        output.note(&"warning: CLUSTER_HOST is set, and overrides the current context");
    }
}

/// A context without its secrets.
#[derive(Serialize)]
struct Listed<'a> {
    name: &'a str,
    host: String,
    /// `token`, `password` or `none`.
    credentials: &'static str,
    current: bool,
}

impl<'a> Listed<'a> {
    fn new(name: &'a str, context: Context, current: bool) -> Self {
        let credentials = context.token.map(|_| "token").or(context.basic_auth.map(|_| "password"));
        Self { name, host: context.host, credentials: credentials.unwrap_or("none"), current }
    }
}

impl Text for Listed<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Self { name, host, credentials, current } = self;
        writeln!(
            out,
            "{name} | {host} | Credentials: {credentials}{}",
            if *current { " | current" } else { "" }
        )
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .whole("NAME", self.name)
                .state("CURRENT", (if self.current { "*" } else { "" }, Tone::Good))
                .text("HOST", &self.host)
                .whole("CREDENTIALS", self.credentials),
        ]
    }
}
