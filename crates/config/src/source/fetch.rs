//! Fetches a configuration with an HTTP GET or from the public IPFS network, subject to a timeout and a size limit.

use crate::Config;
use crate::source_url::SourceUrl;
use cluster_core::text::{self, NotText};
use flate2::read::MultiGzDecoder;
use reqwest::{
    Url,
    dns::{Addrs, Name, Resolve, Resolving},
    header::CONTENT_ENCODING,
};
use std::{
    error::Error,
    io::Read,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    path::Path,
    pin::Pin,
    sync::Arc,
    time::Duration,
};
use zeroize::Zeroizing;

/// Timeout for the whole request. It is generous because an IPFS gateway may first have to search the DHT.
const LIMIT: Duration = Duration::from_secs(60);

/// Timeout for connecting.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// Maximum size of a downloaded configuration, in bytes.
const LARGEST: usize = 4 << 20;

/// The gzip magic number.
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// Maximum number of bytes of an HTTP error body to quote in the error message.
const SHOWN: usize = 256;

/// An error while downloading a configuration.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The server answered with an error.
    #[error("unsuccessful request ({code}): {body}")]
    Status {
        /// The HTTP status.
        code: u16,
        /// The beginning of the response.
        body: String,
    },
    /// The server could not be reached, or the connection broke during the response.
    #[error("{0}")]
    Transport(String),
    /// The response took too long.
    #[error("no complete response within {}s", LIMIT.as_secs())]
    TooLate,
    /// The response is too large.
    #[error("the downloaded configuration is larger than the {} MiB limit", LARGEST >> 20)]
    TooLarge,
    /// The response is not text.
    #[error("cannot read the response: {0}")]
    NotText(#[from] NotText),
    /// The response is compressed with something other than gzip.
    #[error(
        "the response uses an unsupported compression ({encoding}): have the server send it uncompressed, or compressed with gzip"
    )]
    Compressed {
        /// The value of `Content-Encoding`.
        encoding: String,
    },
    /// The compressed data is damaged.
    #[error("the response is compressed with gzip, but cannot be unpacked: {0}")]
    Damaged(std::io::Error),
    /// The system cannot start a thread.
    #[error("cannot start a thread to fetch the configuration: {0}")]
    Thread(std::io::Error),
}

/// The file `/<namespace>/<root>/<path>` of the public IPFS network.
#[derive(Debug, Clone, Copy)]
pub struct PublicFile<'a> {
    /// `ipfs` or `ipns`.
    pub namespace: &'a str,
    /// A CID, or a name.
    pub root: &'a str,
    /// The path below the root.
    pub path: &'a str,
    /// How many bytes are read at most.
    pub limit: u64,
}

impl PublicFile<'_> {
    /// Why a peer without a public node cannot read one.
    pub const NO_NODE: &'static str =
        "only a follower with `--ipfs embedded --public` reads from IPFS without a gateway";
}

/// Reads a file with the settings of the node in a configuration, for the peer in a folder. An error says why it cannot.
pub type ReadPublicFile = for<'a> fn(
    PublicFile<'a>,
    &'a Config,
    &'a Path,
) -> Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + 'a>>;

pub(super) fn get(
    url: &SourceUrl,
    own: Option<(&Config, ReadPublicFile)>,
    base: &Path,
) -> Result<Zeroizing<String>, FetchError> {
    let fetch = async || {
        let Some((namespace, root, path)) = url.in_ipfs() else { return request(url.url()).await };
        let file = PublicFile { namespace, root, path, limit: LARGEST as u64 + 1 };
        let (config, read) = own.ok_or_else(|| FetchError::Transport(PublicFile::NO_NODE.to_owned()))?;
        let body = read(file, config, base).await.map_err(FetchError::Transport)?;
        if body.len() > LARGEST { Err(FetchError::TooLarge) } else { to_text(Zeroizing::new(body)) }
    };
    let work = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let within = async { tokio::time::timeout(LIMIT, fetch()).await };
        runtime.map_err(FetchError::Thread)?.block_on(within).unwrap_or(Err(FetchError::TooLate))
    };
    // Fetch on a separate thread: the caller may be inside a tokio runtime, and runtimes cannot be nested.
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("fetch".to_owned());
        let thread = thread.spawn_scoped(scope, work).map_err(FetchError::Thread)?;
        thread
            .join()
            .unwrap_or_else(|_| Err(FetchError::Transport("the thread that fetches it crashed".to_owned())))
    })
}

async fn request(url: &Url) -> Result<Zeroizing<String>, FetchError> {
    let mut response = client(url)?.get(url.clone()).send().await.map_err(|error| failed(&error))?;
    let status = response.status();
    let refused = status.as_u16() >= 300;
    let encoding = response.headers().get(CONTENT_ENCODING);
    let encoding = encoding.map(|name| String::from_utf8_lossy(name.as_bytes()).to_ascii_lowercase());
    let mut body = Zeroizing::new(Vec::new());
    while let Some(piece) = response.chunk().await.map_err(|error| failed(&error))? {
        if body.len() + piece.len() > LARGEST && !refused {
            return Err(FetchError::TooLarge);
        }
        body.extend_from_slice(&piece);
        if refused && body.len() >= SHOWN {
            break;
        }
    }
    if refused {
        let start = String::from_utf8_lossy(&body[..body.len().min(SHOWN)]);
        let body = start.trim().replace(|c: char| c.is_control(), " ");
        return Err(FetchError::Status { code: status.as_u16(), body });
    }
    match encoding.unwrap_or_default() {
        encoding if matches!(&*encoding, "" | "identity" | "gzip" | "x-gzip") => {}
        encoding => return Err(FetchError::Compressed { encoding }),
    }
    to_text(body)
}

fn to_text(body: Zeroizing<Vec<u8>>) -> Result<Zeroizing<String>, FetchError> {
    Ok(Zeroizing::new(text::decode(&unpack(body)?)?))
}

/// Decompresses `body` if it starts with the gzip magic number. Some object stores serve a gzipped upload as is,
/// regardless of `Accept-Encoding`, and not all of them set `Content-Encoding`.
fn unpack(body: Zeroizing<Vec<u8>>) -> Result<Zeroizing<Vec<u8>>, FetchError> {
    if !body.starts_with(&GZIP) {
        return Ok(body);
    }
    let mut unpacked = Zeroizing::new(Vec::new());
    let mut bytes = MultiGzDecoder::new(&**body).take(LARGEST as u64 + 1);
    bytes.read_to_end(&mut unpacked).map_err(FetchError::Damaged)?;
    if unpacked.len() > LARGEST { Err(FetchError::TooLarge) } else { Ok(unpacked) }
}

fn client(url: &Url) -> Result<reqwest::Client, FetchError> {
    cluster_runtime::choose_tls_cryptography();
    let is_tls = url.scheme() == "https";
    let builder = || {
        // An https URL must not be redirected to plain http.
        let builder = reqwest::Client::builder()
            .user_agent(cluster_runtime::USER_AGENT)
            .connect_timeout(CONNECT_LIMIT)
            .https_only(is_tls);
        builder.dns_resolver(Arc::new(LocalNames)).proxy(cluster_http_proxy::from_environment())
    };
    let client = match builder().build() {
        // Building the client fails on a system without root certificates. Plain HTTP needs none, so retry without
        // them.
        Err(_) if !is_tls => builder().tls_certs_only([]).build(),
        built => built,
    };
    client.map_err(|error| failed(&error))
}

/// A DNS resolver that maps `*.localhost` to loopback (RFC 6761 §6.3) and passes other names to the system resolver.
/// Kubo's gateway redirects to such subdomains, and not every system resolves them.
struct LocalNames;

impl Resolve for LocalNames {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let addresses: Addrs = if name.as_str().ends_with(".localhost") {
                let all: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
                Box::new(all.into_iter().map(|ip| (ip, 0).into()))
            } else {
                Box::new(tokio::net::lookup_host((name.as_str(), 0)).await?.collect::<Vec<_>>().into_iter())
            };
            Ok(addresses)
        })
    }
}

/// Builds a `FetchError` from the source chain of `error`. Skips the top-level message, because it includes the URL,
/// which may contain a password.
fn failed(error: &reqwest::Error) -> FetchError {
    let mut texts = Vec::new();
    let mut cause = error.source();
    while let Some(error) = cause {
        texts.push(error.to_string());
        cause = error.source();
    }
    texts.dedup();
    let text = if texts.is_empty() { "the request failed".to_owned() } else { texts.join(": ") };
    FetchError::Transport(text)
}
