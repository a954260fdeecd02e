//! The file format of the conformance test cases, and the code that runs their steps.

use anyhow::{Context, Result, ensure};
use cluster_testkit::{http::Connection, mock_kubo::MockKubo, programs::Programs, service::Service};
use serde::Deserialize;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

/// Timeout for a step with `until` to succeed, and for the connection of a `raw` step to close.
const LIMIT: Duration = Duration::from_secs(30);

/// The polling interval for test steps that set `until` or `steady`.
const POLL: Duration = Duration::from_millis(50);

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Cases {
    case: Vec<Case>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Case {
    /// The table row in `docs/reference` that this case tests.
    pub(crate) row: String,
    /// The peer's settings. Used only in case files that start a new peer for each case.
    #[serde(default)]
    pub(crate) peer: Settings,
    /// A second peer of the same cluster, which joins the first one.
    pub(crate) other: Option<Settings>,
    #[serde(default)]
    pub(crate) steps: Vec<Step>,
}

/// The settings of a peer.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    /// Values to write to the peer's `service.toml`, keyed by dotted path.
    #[serde(default)]
    pub(crate) set: BTreeMap<String, toml::Value>,
    /// The peer's consensus: `raft` or `crdt` (the default).
    pub(crate) consensus: Option<String>,
    /// Environment variables for the peer.
    #[serde(default)]
    pub(crate) variables: BTreeMap<String, String>,
    /// Extra arguments for `cluster-service daemon`.
    #[serde(default)]
    pub(crate) arguments: Vec<String>,
    /// If set, the peer is not started until a `start` step.
    #[serde(default)]
    pub(crate) stopped: bool,
    /// If set on the second peer, it does not join the first.
    #[serde(default)]
    pub(crate) alone: bool,
    /// The peer ID that the mock IPFS daemon reports.
    pub(crate) ipfs_id: Option<String>,
    /// The RPC endpoints on which the mock IPFS daemon never responds.
    #[serde(default)]
    pub(crate) mute: Vec<String>,
    /// RPC calls to which the mock IPFS daemon responds with an error.
    #[serde(default)]
    pub(crate) broken: Vec<String>,
    /// If not empty, the peer must fail to start, with an error containing these strings. Such a case has no steps.
    #[serde(default)]
    pub(crate) refused: Vec<String>,
}

/// A request or a command, and its expected result.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Step {
    /// The method and path of an HTTP request to send.
    request: Option<String>,
    body: Option<String>,
    /// Headers of the request.
    #[serde(default)]
    headers: BTreeMap<String, String>,
    /// Headers that the answer must have, with names in lower case.
    #[serde(default)]
    reply: BTreeMap<String, String>,
    /// Headers that the answer must not have.
    #[serde(default)]
    reply_lacks: Vec<String>,
    status: Option<u16>,
    /// Bytes to send on a new connection. The step's output is everything received until the connection closes.
    raw: Option<String>,
    /// The peer must keep the connection on which `raw` was sent open for at least this many seconds.
    held: Option<u64>,
    /// The port to send `request` or `raw` to. Defaults to the REST API's port.
    port: Option<String>,
    /// Runs `cluster-ctl` with these arguments.
    ctl: Option<Vec<String>>,
    /// Runs `cluster-service` with these arguments. The peer must be stopped.
    service: Option<Vec<String>>,
    /// Runs `cluster-follow` with these arguments.
    follow: Option<Vec<String>>,
    /// Standard input of the program.
    input: Option<String>,
    exit: Option<i32>,
    /// Uses the contents of this file in the peer's folder as the step's output.
    file: Option<String>,
    /// A file or folder that must exist in the peer's folder.
    exists: Option<String>,
    /// Uses the peer's log as the step's output.
    #[serde(default)]
    log: bool,
    /// Counts the requests that the mock IPFS daemon has received for this RPC endpoint.
    calls: Option<String>,
    /// The minimum expected count for `calls`.
    at_least: Option<u64>,
    /// Starts the peer.
    #[serde(default)]
    start: bool,
    /// Stops the peer.
    #[serde(default)]
    stop: bool,
    /// Whether the step targets the case's second peer (`other`) instead of the first.
    #[serde(default)]
    other: bool,
    /// The exact expected output. For an HTTP response, omit the trailing newline.
    equals: Option<String>,
    /// Texts that the output must contain.
    #[serde(default)]
    contains: Vec<String>,
    /// Texts that the output must not contain.
    #[serde(default)]
    lacks: Vec<String>,
    /// Texts that a program must print to standard error.
    #[serde(default)]
    errors: Vec<String>,
    /// The expected number of output lines.
    lines: Option<usize>,
    /// Maps JSON pointers to their expected values in the output's first JSON document. TOML has no null, so the string
    /// `"null"` stands for it.
    #[serde(default)]
    json: BTreeMap<String, toml::Value>,
    /// Maps the JSON pointer of a nanosecond timestamp in the output to how many seconds in the future it may be.
    #[serde(default)]
    within: BTreeMap<String, u64>,
    /// Repeat the step until its result is as expected.
    #[serde(default)]
    until: bool,
    /// Repeat the step for this many seconds. Its result must always be as expected.
    steady: Option<u64>,
}

/// The result of a step.
struct Outcome {
    code: i64,
    output: String,
    errors: String,
    headers: Vec<(String, String)>,
}

impl Outcome {
    fn of_text(output: String) -> Self {
        Self { code: 0, output, errors: String::new(), headers: Vec::new() }
    }
}

/// A peer that steps run against, and its mock IPFS daemon if it has one.
pub(crate) struct Player<'a> {
    pub(crate) service: &'a mut Service,
    pub(crate) mock: Option<&'a MockKubo>,
}

/// The context in which a case's steps run: the peers and the placeholder values.
#[derive(Default)]
pub(crate) struct Stage<'a> {
    /// Substitutions for the `{name}` placeholders in a step's strings.
    pub(crate) names: BTreeMap<String, String>,
    pub(crate) peer: Option<Player<'a>>,
    pub(crate) other: Option<Player<'a>>,
}

/// Loads the test cases in `file`. `rows` lists the documented features to cover: panics if one of them has no case, or
/// if a case names an unlisted feature.
pub(crate) fn cases(file: &str, rows: &[&str]) -> Vec<Case> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("conformance").join(file);
    let cases: Cases = toml::from_str(&fs::read_to_string(path).unwrap()).unwrap();
    let named: BTreeSet<&str> = cases.case.iter().map(|case| case.row.as_str()).collect();
    let known: BTreeSet<&str> = rows.iter().copied().collect();
    let missing: Vec<_> = known.difference(&named).collect();
    let foreign: Vec<_> = named.difference(&known).collect();
    assert!(
        missing.is_empty() && foreign.is_empty(),
        "{file}: rows without a case: {missing:?}; cases for unknown rows: {foreign:?}"
    );
    cases.case
}

impl Stage<'_> {
    pub(crate) fn fill(&self, text: &str) -> String {
        self.names
            .iter()
            .fold(text.to_owned(), |text, (name, value)| text.replace(&format!("{{{name}}}"), value))
    }

    pub(crate) fn fill_value(&self, value: &toml::Value) -> toml::Value {
        match value {
            toml::Value::String(text) => toml::Value::String(self.fill(text)),
            toml::Value::Array(items) => {
                toml::Value::Array(items.iter().map(|item| self.fill_value(item)).collect())
            }
            other => other.clone(),
        }
    }

    pub(crate) fn run(&mut self, case: &Case) {
        for (number, step) in case.steps.iter().enumerate() {
            let began = Instant::now();
            loop {
                match (self.step(step), step.steady) {
                    (Ok(()), Some(seconds)) if began.elapsed() < Duration::from_secs(seconds) => {}
                    (Ok(()), _) => break,
                    (Err(_), _) if step.until && began.elapsed() < LIMIT => {}
                    (Err(error), _) => panic!("row \"{}\", step {}: {error:#}", case.row, number + 1),
                }
                std::thread::sleep(POLL);
            }
        }
    }

    fn step(&mut self, step: &Step) -> Result<()> {
        let Outcome { code, output, errors, headers } = self.outcome(step)?;
        let said = || format!("{code}\n{headers:?}\n{output}\n{errors}");
        let wanted = step.status.map(i64::from).or(step.exit.map(i64::from)).unwrap_or(0);
        ensure!(code == wanted, "the status is not {wanted}: {}", said());
        if let Some(equals) = &step.equals {
            ensure!(output == self.fill(equals), "the output is not {equals:?}: {}", said());
        }
        for part in &step.contains {
            ensure!(output.contains(&self.fill(part)), "{part:?} is missing: {}", said());
        }
        for part in &step.lacks {
            ensure!(!output.contains(&self.fill(part)), "{part:?} must not be in the output: {}", said());
        }
        for part in &step.errors {
            ensure!(errors.contains(&self.fill(part)), "{part:?} is missing on standard error: {}", said());
        }
        for (name, wanted) in &step.reply {
            let found: Vec<&str> =
                headers.iter().filter(|(n, _)| n == name).map(|(_, value)| value.as_str()).collect();
            let wanted = self.fill(wanted);
            ensure!(
                found.contains(&wanted.as_str()),
                "header {name} is {found:?}, not {wanted:?}: {}",
                said()
            );
        }
        for name in &step.reply_lacks {
            ensure!(
                headers.iter().all(|(found, _)| found != name),
                "there must be no header {name}: {}",
                said()
            );
        }
        if let Some(lines) = step.lines {
            ensure!(output.lines().count() == lines, "the output does not have {lines} lines: {}", said());
        }
        if let Some(least) = step.at_least {
            ensure!(output.parse::<u64>()? >= least, "there are not at least {least}: {}", said());
        }
        if step.json.is_empty() && step.within.is_empty() {
            return Ok(());
        }
        let mut values = serde_json::Deserializer::from_str(&output).into_iter::<Value>();
        let value = values.next().context("the output is empty, not JSON")?.with_context(said)?;
        let at = |pointer: &str| {
            let pointer = self.fill(pointer);
            value.pointer(&pointer).with_context(|| format!("no {pointer}: {}", said()))
        };
        for (pointer, wanted) in &step.json {
            let wanted = match self.fill_value(wanted) {
                toml::Value::String(text) if text == "null" => Value::Null,
                other => serde_json::to_value(other)?,
            };
            ensure!(*at(pointer)? == wanted, "{pointer} is not {wanted}: {}", said());
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
        for (pointer, seconds) in &step.within {
            let moment = at(pointer)?.as_u64().with_context(said)?;
            let limit = now + Duration::from_secs(*seconds);
            ensure!(
                u128::from(moment) <= limit.as_nanos(),
                "{pointer} is more than {seconds} s in the future: {}",
                said()
            );
        }
        Ok(())
    }

    fn outcome(&mut self, step: &Step) -> Result<Outcome> {
        let player = if step.other { &mut self.other } else { &mut self.peer };
        let player = player.as_mut().context("the case has no such peer")?;
        if step.start {
            player.service.start()?;
            return Ok(Outcome::of_text(String::new()));
        }
        if step.stop {
            player.service.stop()?;
            return Ok(Outcome::of_text(String::new()));
        }
        if step.log {
            return Ok(Outcome::of_text(player.service.log_text()));
        }
        if let Some(name) = &step.file {
            return Ok(Outcome::of_text(fs::read_to_string(player.service.base().join(name))?));
        }
        if let Some(name) = &step.exists {
            ensure!(player.service.base().join(name).exists(), "there is no {name}");
            return Ok(Outcome::of_text(String::new()));
        }
        if let Some(path) = &step.calls {
            let mock = player.mock.context("only a mock IPFS daemon counts calls")?;
            return Ok(Outcome::of_text(mock.calls(super::settings::endpoint(path)).to_string()));
        }
        let player = if step.other { &self.other } else { &self.peer };
        let service = &*player.as_ref().context("no peer")?.service;
        let address = match &step.port {
            Some(port) => format!("127.0.0.1:{}", self.fill(port)),
            None => service.socket()?,
        };
        if let Some(bytes) = &step.raw {
            let mut stream = TcpStream::connect(address)?;
            stream.set_read_timeout(Some(step.held.map_or(LIMIT, Duration::from_secs)))?;
            stream.write_all(self.fill(bytes).as_bytes())?;
            let mut output = Vec::new();
            let ended = stream.read_to_end(&mut output);
            ensure!(
                ended.is_ok() == step.held.is_none(),
                "the connection was to stay open, or to end, and did not: {ended:?}"
            );
            return Ok(Outcome::of_text(String::from_utf8(output)?));
        }
        if let Some(request) = &step.request {
            let request = self.fill(request);
            let (method, path) = request.split_once(' ').context("no path")?;
            let body = step.body.as_ref().map(|body| self.fill(body)).unwrap_or_default();
            let headers: Vec<(&str, String)> =
                step.headers.iter().map(|(name, value)| (name.as_str(), self.fill(value))).collect();
            let response = Connection::open_to(address)?.request_with_headers(
                method,
                path,
                &headers,
                body.as_bytes(),
            )?;
            let output = String::from_utf8(response.body)?;
            let output = output.strip_suffix('\n').unwrap_or(&output).to_owned();
            let code = response.status.into();
            return Ok(Outcome { code, output, errors: String::new(), headers: response.headers });
        }
        self.run_program(step, service)
    }

    fn run_program(&self, step: &Step, service: &Service) -> Result<Outcome> {
        let programs = Programs::build()?;
        let (mut command, words) = if let Some(words) = &step.ctl {
            let mut command = Command::new(programs.ctl);
            command.args(["--host", service.rest()]);
            (command, words)
        } else if let Some(words) = &step.service {
            let mut command = Command::new(programs.service);
            command.arg("--config").arg(service.base());
            command.envs(service.variables().iter().map(|(name, value)| (name, value)));
            (command, words)
        } else {
            let mut command = Command::new(programs.follow);
            command.arg("--config").arg(service.base().join("followers"));
            (command, step.follow.as_ref().context("the step has nothing to do")?)
        };
        command.args(words.iter().map(|word| self.fill(word)));
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        if let (Some(mut stdin), Some(input)) = (child.stdin.take(), &step.input) {
            stdin.write_all(self.fill(input).as_bytes())?;
        }
        let output = child.wait_with_output()?;
        Ok(Outcome {
            code: output.status.code().unwrap_or(-1).into(),
            output: String::from_utf8(output.stdout)?,
            errors: String::from_utf8(output.stderr)?,
            headers: Vec::new(),
        })
    }
}
