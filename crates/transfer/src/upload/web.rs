//! Downloads a file from a web server, and passes each piece on to the upload as it arrives.

use bytes::Bytes;
use cluster_client::{AddPiece, EntryAttributes, TransportError};
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use reqwest::Url;
use std::{io, time::Duration};

/// How long connecting to the server may take.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// Read timeout: the download fails if the server sends nothing for this long.
const SILENCE_LIMIT: Duration = Duration::from_secs(120);

/// Downloads a file. The download starts when the stream is first polled.
pub(super) fn download(url: Url, name: Vec<u8>) -> impl Stream<Item = io::Result<AddPiece>> + Send {
    let begun = async move {
        let file = AddPiece::File { path: name, attributes: EntryAttributes::default() };
        let content = fetch(url).await?.map_ok(AddPiece::Bytes);
        Ok::<_, io::Error>(stream::iter([Ok(file)]).chain(content))
    };
    stream::once(begun).try_flatten()
}

async fn fetch(url: Url) -> io::Result<impl Stream<Item = io::Result<Bytes>>> {
    let shown = url.to_string();
    let failed = move |error: reqwest::Error| {
        let error = TransportError::new(error.without_url());
        io::Error::other(format!("{shown}: {error}"))
    };
    let builder = || {
        reqwest::Client::builder()
            .user_agent(concat!("ipfs-cluster-rs/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_LIMIT)
            .read_timeout(SILENCE_LIMIT)
            .proxy(cluster_http_proxy::from_environment())
    };
    let client = match builder().build() {
        // On a system without CA certificates, the usual client cannot be built. Plain HTTP needs no certificates, so
        // build a client without them.
        Err(_) if url.scheme() == "http" => builder().tls_certs_only([]).build(),
        built => built,
    };
    let client = client.map_err(&failed)?;
    let response = client.get(url).send().await.and_then(reqwest::Response::error_for_status);
    Ok(response.map_err(&failed)?.bytes_stream().map_err(failed))
}
