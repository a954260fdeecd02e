//! `state export` for a running peer: fetches a consistent snapshot of the pinset through the REST API.

use crate::{
    OnlineExportError, StateError, StateExport,
    earlier_exports::EarlierExports,
    left_behind,
    output::{self, Kind, Output},
    progress::Progress,
    running_peer::ApiAddress,
};
use cluster_config::{Config, Environment, HttpApiConfig};
use cluster_core::ErrorChain;
use http_body_util::BodyExt;
use std::{path::Path, time::Duration};

/// How long connecting to the peer may take.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);
/// Idle timeout while receiving the pins from the running peer.
const SILENCE_LIMIT: Duration = Duration::from_secs(60);

/// Exports a running peer's pinset through its REST API, whose address is taken from `config`.
///
/// # Errors
/// The peer's REST API cannot be used. An existing output file is left unchanged.
pub fn run(
    base: &Path,
    config: &Config,
    options: &StateExport,
    environment: &Environment,
) -> Result<(), StateError> {
    let Some((rest, place)) = config.restapi.as_ref().and_then(|rest| Some((rest, ApiAddress::of(rest)?)))
    else {
        return Err(OnlineExportError::NoApi.into());
    };
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(StateError::Thread)?;
    let file = options.file.as_deref();
    output::write_as(&Kind::Export(EarlierExports::of(base, config, "pins")), file, |out| {
        let progress = Progress::of_pins("exporting", None, file);
        runtime.block_on(write_pins(rest, &place, out, &progress))
    })?;
    left_behind::after_online_export(config, environment);
    Ok(())
}

async fn write_pins(
    rest: &HttpApiConfig,
    place: &ApiAddress,
    out: &mut Output<'_>,
    progress: &Progress,
) -> Result<(), StateError> {
    let unreachable = |cause: reqwest::Error| OnlineExportError::Unreachable {
        place: place.to_string(),
        cause: ErrorChain(&cause.without_url()).to_string(),
    };
    cluster_runtime::choose_tls_cryptography();
    // Skip certificate verification: we connect through a local address, for which the peer's certificate was not
    // issued.
    let mut client = reqwest::Client::builder()
        .no_proxy()
        .connect_timeout(CONNECT_LIMIT)
        .tls_certs_only([])
        .tls_danger_accept_invalid_certs(true);
    let url = match place {
        ApiAddress::Port(address) => {
            let scheme = if rest.ssl_cert_file.is_some() { "https" } else { "http" };
            format!("{scheme}://{address}/allocations?at-once=true")
        }
        ApiAddress::Socket(path) => {
            client = client.unix_socket(path.clone());
            "http://localhost/allocations?at-once=true".to_owned()
        }
    };
    let mut request = client.build().map_err(unreachable)?.get(url).header("TE", "trailers");
    if let Some((user, password)) = rest.basic_auth_credentials.iter().flatten().next() {
        request = request.basic_auth(user, Some(password.expose()));
    }
    let response = request.send().await.map_err(unreachable)?;
    let status = response.status().as_u16();
    match status {
        200 | 204 => {}
        401 => return Err(OnlineExportError::Password { place: place.to_string() }.into()),
        _ => return Err(OnlineExportError::Status { place: place.to_string(), status }.into()),
    }
    let broken = |cause: String| OnlineExportError::Broken { cause };
    let mut body = http::Response::<reqwest::Body>::from(response).into_body();
    loop {
        let frame = match tokio::time::timeout(SILENCE_LIMIT, body.frame()).await {
            Ok(Some(frame)) => frame.map_err(|error| broken(ErrorChain(&error.without_url()).to_string()))?,
            Ok(None) => return Ok(()),
            Err(_) => return Err(broken("the peer sent nothing for too long".to_owned()).into()),
        };
        match frame.into_data() {
            Ok(data) => {
                // The response has one pin per line, so count newlines to track progress.
                progress.advance(data.iter().filter(|byte| **byte == b'\n').count() as u64);
                out.write(&data)?;
            }
            Err(other) => {
                let error = other.trailers_ref().and_then(|trailers| trailers.get("x-stream-error"));
                if let Some(error) = error.filter(|error| !error.is_empty()) {
                    return Err(broken(String::from_utf8_lossy(error.as_bytes()).into_owned()).into());
                }
            }
        }
    }
}
