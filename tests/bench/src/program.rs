//! The entry point of `suite`: arguments, runtime, signals, exit status.

use super::control::{SERVE_EMPTY, SERVE_STUB};
use super::figures::Results;
use super::launch;
use super::limits;
use super::report;
use super::server::{EmptyHandler, listen, serve};
use super::settings::{Measure, Settings};
use super::stage::Stage;
use super::stub;
use super::suite::{self, Side};
use anyhow::{Context, Result};
use std::process::ExitCode;
use tokio::io::AsyncReadExt;
use tokio::signal::unix::{SignalKind, signal};

/// The exit status when the benchmark is interrupted by a signal.
const INTERRUPTED: u8 = 130;

/// Runs the benchmark, or the helper server that the first argument selects. The benchmark re-executes itself to start
/// these servers.
pub fn run_suite() -> ExitCode {
    match Vec::from_iter(launch::command_line().skip(1)).as_slice() {
        [server, delay] if server == SERVE_STUB => run(until_stdin_ends(stub::run(delay))),
        [server] if server == SERVE_EMPTY => run(until_stdin_ends(serve_empty())),
        _ => run(measure(launch::options())),
    }
}

/// Runs `program` until it completes or a signal arrives. Either way the future is dropped before the process exits,
/// which kills its child processes.
fn run(program: impl Future<Output = Result<ExitCode>>) -> ExitCode {
    let result = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("starting the runtime")
        .and_then(|runtime| {
            runtime.block_on(async {
                let mut interrupt = signal(SignalKind::interrupt())?;
                let mut terminate = signal(SignalKind::terminate())?;
                let mut hang_up = signal(SignalKind::hangup())?;
                tokio::select! {
                    result = program => result,
                    _ = interrupt.recv() => Ok(ExitCode::from(INTERRUPTED)),
                    _ = terminate.recv() => Ok(ExitCode::from(INTERRUPTED)),
                    _ = hang_up.recv() => Ok(ExitCode::from(INTERRUPTED)),
                }
            })
        });
    result.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

async fn serve_empty() -> Result<()> {
    let (listener, address) = listen().await?;
    println!("listening on {address}");
    serve(listener, EmptyHandler).await
}

/// Runs `server` until stdin reaches EOF. Stdin is a pipe from the parent process, so the server exits with the parent.
async fn until_stdin_ends(server: impl Future<Output = Result<()>>) -> Result<ExitCode> {
    let mut input = tokio::net::unix::pipe::Receiver::from_owned_fd(
        std::os::fd::AsFd::as_fd(&std::io::stdin()).try_clone_to_owned().context("standard input")?,
    )
    .context("standard input is not a pipe")?;
    let mut byte = [0];
    tokio::select! {
        result = server => result?,
        _ = input.read(&mut byte) => {}
    }
    Ok(ExitCode::SUCCESS)
}

async fn measure(settings: Settings) -> Result<ExitCode> {
    let measures = settings.measures();
    let suites = if measures == [Measure::Limits] { Vec::new() } else { suite::find(&settings)? };
    println!("settings: {}", settings.describe());
    let limits = limits::measure(&settings).await.context("measuring the machine")?;
    for line in limits.lines() {
        println!("{line}");
    }
    let mut results = Results::default();
    results.probed(limits.sync_rate);
    let ours = suites.iter().find(|suite| suite.side == Side::Ours);
    for round in 1..=settings.alternate {
        let mut stages: Vec<Stage<'_>> =
            suites.iter().map(|suite| Stage { suite, ours, settings: &settings, large: None }).collect();
        for measure in &measures {
            for stage in &mut stages {
                println!("{measure:?}, {}, round {round}", stage.suite.side.title());
                if let Err(error) = measure.run(stage, &mut results).await {
                    results.fail(stage.suite.side, &format!("{measure:?}: {error:#}"));
                }
            }
        }
    }
    println!("\n{}", report::text(&limits, &settings, &results)?);
    let markdown = report::markdown(&limits, &settings, &results)?;
    match &settings.markdown {
        Some(file) => {
            std::fs::write(file, markdown).with_context(|| format!("writing {}", file.display()))?
        }
        None => println!("{markdown}"),
    }
    if let Some(file) = &settings.json {
        std::fs::write(file, report::json(&results))
            .with_context(|| format!("writing {}", file.display()))?;
    }
    Ok(if results.failures().is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
