//! Gets blocks from a trustless gateway outside the cluster (reference/embedded-node.md#content-from-outside).

use bytes::{Bytes, BytesMut};
use cid::Cid;
use cluster_core::{
    ErrorChain,
    ports::{
        BoxFuture, ContentSource,
        content::{MAX_BLOCK, SourceError},
    },
};
use futures_util::future::join_all;
use http::{StatusCode, header::ACCEPT};
use reqwest::{Client, Url, redirect::Policy};
use std::{fmt, net::IpAddr, str::FromStr, time::Duration};

/// Number of blocks that one `fetch` asks for, each in a request of its own.
const AT_ONCE: usize = 4;

/// How long a block may take. A gateway may have to search its own network for it first.
const BLOCK_LIMIT: Duration = Duration::from_secs(60);

const MAX_REDIRECTS: usize = 5;

/// The address of a gateway: HTTPS, or HTTP to this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayUrl(Url);

/// Why a text is not a [`GatewayUrl`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a URL such as https://gateway.example, without password or query; http only for this machine")]
pub struct BadGatewayUrl;

impl FromStr for GatewayUrl {
    type Err = BadGatewayUrl;

    fn from_str(text: &str) -> Result<Self, BadGatewayUrl> {
        // People often copy the address with the beginning of a content path.
        let text = text.trim().trim_end_matches('/');
        let url: Url = text.strip_suffix("/ipfs").unwrap_or(text).parse().map_err(|_| BadGatewayUrl)?;
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let is_safe = url.scheme() == "https" || (url.scheme() == "http" && is_local);
        let is_plain =
            url.username().is_empty() && url.password().is_none() && url.query().or(url.fragment()).is_none();
        if is_safe && is_plain { Ok(Self(url)) } else { Err(BadGatewayUrl) }
    }
}

impl fmt::Display for GatewayUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str().trim_end_matches('/'))
    }
}

/// A client of one trustless gateway.
#[derive(Debug)]
pub struct TrustlessGateway {
    url: GatewayUrl,
    client: Client,
}

impl TrustlessGateway {
    /// Makes a client; opens no connection yet.
    ///
    /// # Errors
    /// When the system has no CA certificates.
    pub fn new(url: GatewayUrl) -> Result<Self, SourceError> {
        cluster_runtime::choose_tls_cryptography();
        // Following a redirect to plain HTTP would let a gateway aim this peer's requests at its own local services.
        let redirects = Policy::custom(|attempt| {
            match attempt.url().scheme() == "https" && attempt.previous().len() <= MAX_REDIRECTS {
                true => attempt.follow(),
                false => attempt.stop(),
            }
        });
        let mut client = Client::builder().redirect(redirects).timeout(BLOCK_LIMIT);
        if url.0.scheme() == "http" {
            client = client.no_proxy().tls_certs_only([]);
        }
        let agent = concat!("cluster-service/", env!("CARGO_PKG_VERSION"));
        Ok(Self { client: client.user_agent(agent).build().map_err(failed)?, url })
    }

    async fn block(&self, cid: &Cid) -> Result<Option<Bytes>, SourceError> {
        let request = self.client.get(format!("{}/ipfs/{cid}?format=raw", self.url));
        let mut response = request.header(ACCEPT, "application/vnd.ipld.raw").send().await.map_err(failed)?;
        match response.status() {
            StatusCode::OK => {}
            // A gateway that searches a network reports an unsuccessful search as a timeout.
            StatusCode::NOT_FOUND | StatusCode::GONE | StatusCode::GATEWAY_TIMEOUT => return Ok(None),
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
}

fn failed(error: reqwest::Error) -> SourceError {
    SourceError(ErrorChain(&error).to_string())
}

impl fmt::Display for TrustlessGateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.url.fmt(f)
    }
}

impl ContentSource for TrustlessGateway {
    fn fetch<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        let requests = cids.iter().take(AT_ONCE).map(|cid| self.block(cid));
        Box::pin(async {
            // A failure after the first block only ends the answer: the next request begins there.
            let mut answers = join_all(requests).await.into_iter();
            let first = answers.next().transpose()?;
            Ok(first.into_iter().chain(answers.map_while(Result::ok)).collect())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_only_for_this_machine() {
        let read = |text: &str| text.parse::<GatewayUrl>().map(|url| url.to_string()).ok();
        for same in ["https://gateway.example", " https://gateway.example/ ", "https://gateway.example/ipfs/"]
        {
            assert_eq!(read(same).as_deref(), Some("https://gateway.example"));
        }
        for local in ["http://127.0.0.1:8080", "http://localhost:8080", "http://[::1]:8080"] {
            assert_eq!(read(local).as_deref(), Some(local));
        }
        for refused in [
            "http://gateway.example",
            "gateway.example",
            "https://me:word@gateway.example",
            "https://a.example?key=1",
        ] {
            assert_eq!(read(refused), None, "{refused}");
        }
    }
}
