//! Gets blocks from a trustless gateway outside the cluster (reference/embedded-node.md#content-from-outside).

mod backoff;
mod url;

pub use url::{BadGatewayUrl, GatewayUrl};

use backoff::BackoffState;
use bytes::{Bytes, BytesMut};
use cluster_core::{
    ErrorChain,
    ports::{
        BoxFuture, BoxStream, ContentSource,
        content::{ContentBlock, MAX_BLOCK, SourceError},
    },
};
use cluster_unixfs::LongCid;
use cluster_unixfs::car::CarReader;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use http::{
    StatusCode,
    header::{ACCEPT, RETRY_AFTER},
};
use reqwest::{
    Client, Response,
    dns::{Addrs, Name, Resolve, Resolving},
    redirect::Policy,
};
use std::{
    fmt,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::time::{sleep, timeout};

/// Number of blocks that one `fetch` asks for, each in a request of its own.
const AT_ONCE: usize = 4;

/// How long a block may take. A gateway may have to search its own network for it first.
const BLOCK_LIMIT: Duration = Duration::from_secs(60);

/// How long a CAR file may stand still. The rest is then fetched block by block, which is more patient.
const CAR_SILENCE: Duration = Duration::from_secs(10);

/// How often a CAR file is asked for, if the gateway asks for short pauses.
const CAR_ATTEMPTS: usize = 3;

const MAX_REDIRECTS: usize = 5;

/// A client of one trustless gateway.
#[derive(Debug, Clone)]
pub struct TrustlessGateway {
    url: GatewayUrl,
    client: Client,
    backoff: Arc<BackoffState>,
    /// A provider's statuses are read as Kubo reads them. A gateway that the operator has named is different: it sends 502
    /// and 504 for content that it cannot find, and the operator must hear of a 403.
    is_provider: bool,
}

impl GatewayUrl {
    /// Makes an HTTP client for this address; opens no connection yet.
    ///
    /// # Errors
    /// When the system has no CA certificates.
    pub fn client(&self) -> Result<Client, SourceError> {
        cluster_runtime::choose_tls_cryptography();
        let own = self.clone();
        let redirects = Policy::custom(move |attempt| {
            match own.may_redirect_to(attempt.url()) && attempt.previous().len() <= MAX_REDIRECTS {
                true => attempt.follow(),
                false => attempt.stop(),
            }
        });
        // A gateway with subdomains is another host for each block, so its idle connections would pile up.
        let mut client = Client::builder()
            .proxy(cluster_http_proxy::from_environment())
            .redirect(redirects)
            .pool_idle_timeout(Duration::from_secs(5));
        if self.is_localhost() {
            client = client.pool_max_idle_per_host(0);
        }
        if self.is_plain_http() {
            client = client.no_proxy().tls_certs_only([]).dns_resolver(Arc::new(Loopback));
        }
        client.user_agent(cluster_runtime::USER_AGENT).build().map_err(failed)
    }
}

impl TrustlessGateway {
    /// Makes a client; opens no connection yet.
    ///
    /// # Errors
    /// When the system has no CA certificates.
    pub fn new(url: GatewayUrl) -> Result<Self, SourceError> {
        Ok(Self { client: url.client()?, url, backoff: Arc::default(), is_provider: false })
    }

    /// Makes a client of an HTTP provider on the public network. Its requests go through `client`.
    pub fn of_provider(client: Client, url: GatewayUrl) -> Self {
        Self { url, client, backoff: Arc::default(), is_provider: true }
    }

    /// Returns the address.
    pub fn url(&self) -> &GatewayUrl {
        &self.url
    }

    /// Sends a request, unless the gateway has asked for a pause that is not over.
    async fn get(&self, cid: &LongCid, format: &str, accept: &str) -> Result<Response, SourceError> {
        if self.backoff.left().is_none() {
            let request = self.client.get(format!("{}/ipfs/{cid}?format={format}", self.url));
            let response = request.header(ACCEPT, accept).send().await.map_err(failed)?;
            let retry_after = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok());
            // With other statuses, the header is about this one CID.
            let is_overloaded = match response.status().as_u16() {
                429 => true,
                503 => self.is_provider || retry_after.is_some(),
                502 | 504 => self.is_provider,
                _ => false,
            };
            if !is_overloaded {
                self.backoff.on_served();
                return Ok(response);
            }
            self.backoff.begin(retry_after);
        }
        let seconds = self.backoff.left().unwrap_or_default().as_secs_f32().ceil();
        Err(SourceError(format!("it has too many requests, and gets no more for {seconds}s")))
    }

    async fn block(&self, cid: &LongCid) -> Result<Option<Bytes>, SourceError> {
        let mut response = self.get(cid, "raw", "application/vnd.ipld.raw").await?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND | StatusCode::GONE => return Ok(None),
            StatusCode::FORBIDDEN | StatusCode::UNAVAILABLE_FOR_LEGAL_REASONS if self.is_provider => {
                return Ok(None);
            }
            other if other.is_redirection() && self.is_provider => return Ok(None),
            other => return Err(SourceError(format!("it answered with status {other}"))),
        }
        let mut block = BytesMut::new();
        while let Some(piece) = response.chunk().await.map_err(failed)? {
            if block.len() + piece.len() > MAX_BLOCK {
                return Err(SourceError(format!("it sent a block of more than {MAX_BLOCK} bytes")));
            }
            block.extend_from_slice(&piece);
        }
        Ok(Some(block.freeze()))
    }

    /// Returns the response that has the CAR file; `None` if the gateway sends none.
    async fn car(self, root: LongCid) -> Result<Option<Response>, SourceError> {
        for _ in 0..CAR_ATTEMPTS {
            // One request later is cheaper for both sides than one for each block.
            if let Some(left) = self.backoff.left().filter(|left| *left <= CAR_SILENCE) {
                sleep(left).await;
            }
            let accept = "application/vnd.ipld.car; version=1; order=dfs; dups=n";
            match within(CAR_SILENCE, self.get(&root, "car", accept)).await {
                Err(_) if self.backoff.left().is_some() => {}
                answer => return Ok(Some(answer?).filter(|response| response.status() == StatusCode::OK)),
            }
        }
        Ok(None)
    }
}

/// Reads a CAR file up to its end, or to the first block that does not match its CID.
fn blocks_of(response: Response) -> BoxStream<'static, Result<ContentBlock, SourceError>> {
    let pieces =
        stream::try_unfold((response, CarReader::new(MAX_BLOCK)), async |(mut response, mut car)| {
            let piece = within(CAR_SILENCE, async { response.chunk().await.map_err(failed) }).await?;
            let Some(piece) = piece else { return Ok::<_, SourceError>(None) };
            let hashed = cluster_runtime::blocking(move || {
                car.push(&piece);
                let mut blocks = Vec::new();
                while !matches!(blocks.last(), Some(Err(_)))
                    && let Some(block) = car.next_block().transpose()
                {
                    blocks.push(
                        block.map(|block| ContentBlock { cid: block.cid, data: block.data }).map_err(failed),
                    );
                }
                (blocks, car)
            });
            let (blocks, car) = hashed.await.map_err(failed)?;
            Ok(Some((stream::iter(blocks), (response, car))))
        });
    pieces.try_flatten().boxed()
}

async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, SourceError>>,
) -> Result<T, SourceError> {
    timeout(limit, work)
        .await
        .map_err(|_| SourceError(format!("it did not answer within {}s", limit.as_secs())))?
}

fn failed(error: impl std::error::Error + 'static) -> SourceError {
    SourceError(ErrorChain(&error).to_string())
}

/// Resolves `localhost` and the names below it, which not every system knows.
struct Loopback;

impl Resolve for Loopback {
    fn resolve(&self, _: Name) -> Resolving {
        let addresses: [SocketAddr; 2] = [(Ipv4Addr::LOCALHOST, 0).into(), (Ipv6Addr::LOCALHOST, 0).into()];
        Box::pin(async move { Ok(Box::new(addresses.into_iter()) as Addrs) })
    }
}

impl fmt::Display for TrustlessGateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.url.fmt(f)
    }
}

impl ContentSource for TrustlessGateway {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        let requests = cids.iter().take(AT_ONCE).map(|cid| within(BLOCK_LIMIT, self.block(cid)));
        Box::pin(async {
            // A failure after the first block only ends the answer: the next request begins there.
            let mut answers = join_all(requests).await.into_iter();
            let first = answers.next().transpose()?;
            Ok(first.into_iter().chain(answers.map_while(Result::ok)).collect())
        })
    }

    fn fetch_dag(&self, root: LongCid) -> Option<BoxStream<'static, Result<ContentBlock, SourceError>>> {
        let response = stream::once(self.clone().car(root)).try_filter_map(|response| async { Ok(response) });
        Some(response.map_ok(blocks_of).try_flatten().boxed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_testkit::file_server::FileServer;

    #[tokio::test]
    async fn a_provider_lacks_what_it_refuses_and_is_left_alone_when_it_is_overloaded() {
        let server = FileServer::start("").unwrap();
        let url: GatewayUrl = server.url("").parse().unwrap();
        let cid: LongCid = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku".parse().unwrap();
        for status in [302, 308, 403, 404, 410, 451, 429, 502, 503, 504] {
            server.answer(&format!("{status} No"), &["Retry-After: 3600"], "");
            let provider = TrustlessGateway::of_provider(url.client().unwrap(), url.clone());
            let before = server.request_count();
            let answers = [provider.block(&cid).await.ok(), provider.block(&cid).await.ok()];
            let expected = match status {
                429 | 500.. => ([None, None], 1),
                _ => ([Some(None), Some(None)], 2),
            };
            assert_eq!((answers, server.request_count() - before), expected, "{status}");
        }
    }
}
