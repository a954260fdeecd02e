//! Finds the content at an address: resolves its name, obeys the denylists, and applies a site's `_redirects`.

use crate::{
    Gateway,
    address::{Address, Origin, Root},
    answer,
    blocks::Blocks,
    conditions,
    error::GatewayError,
    file,
    headers::{cache_for, redirect, set, set_file_name},
    redirects::{self, RedirectsError},
    request::{Format, GatewayRequest, invalid},
    routing,
    target::follow,
    url_path::{names_of, path_of},
};
use cluster_api_server::reply::Reply;
use cluster_core::ports::content::DagScope;
use cluster_ipns::IpnsName;
use cluster_unixfs::{
    LongCid,
    read::{Content, ReadError, inspect},
};
use http::Method;
use http::{HeaderValue, StatusCode, header};
use std::time::Duration;

/// What a CID names never changes, so it may be cached for as long as caches allow.
const IMMUTABLE: &str = "public, max-age=29030400, immutable";

impl Gateway {
    pub(crate) async fn content(&self, request: &GatewayRequest<'_>) -> Result<Reply, GatewayError> {
        let Address { origin, root, names } = &request.address;
        if request.format == Format::Record {
            let (Root::Name(IpnsName::Key(key)), []) = (root, names.as_slice()) else {
                return Err(invalid("path for an IPNS record", request.head.uri.path()));
            };
            let mut reply = routing::record(request.head, &self.parts.names.record(*key).await?)?;
            let name = request.file_name.clone().unwrap_or_else(|| format!("{}.ipns-record", root.text()));
            set_file_name(&mut reply, true, &name);
            return Ok(reply);
        }
        let blocks = Blocks::new(self.parts.clone(), request.only_if_cached);
        // Where all sites share an origin, the rules of one could not be told from the gateway's own answers.
        let has_rules = *origin != Origin::Shared && request.format == Format::Unspecified;
        match self.serve(request, blocks.clone()).await {
            Err(error) if has_rules && is_absent(&error) => {
                self.by_rules(request, blocks).await?.ok_or(error)
            }
            served => served,
        }
    }

    async fn serve(&self, request: &GatewayRequest<'_>, mut blocks: Blocks) -> Result<Reply, GatewayError> {
        let Address { origin, root, names } = &request.address;
        let (cid, path, ttl) = self.resolve(root, names).await?;
        let mut likely_path = path.clone();
        if (request.head.uri.path().ends_with('/') || request.is_go_get())
            && matches!(request.format, Format::Unspecified | Format::Document(_))
        {
            // A folder is answered with this file, which may be denied.
            self.resolve(root, &[names.as_slice(), &[b"index.html".to_vec()]].concat()).await?;
            likely_path.extend(b"/index.html");
        }
        let is_whole_file = request.format == Format::Unspecified
            && request.head.method == Method::GET
            && request.header(header::RANGE).is_empty();
        blocks.begin(
            cid,
            likely_path,
            if is_whole_file { DagScope::Bytes(0..u64::MAX) } else { DagScope::Block },
        );
        let target = follow(&mut blocks, cid, &path).await?;
        let roots: Vec<String> = target.roots.iter().map(ToString::to_string).collect();
        let mut reply = Box::pin(answer::answer(request, target, blocks)).await?;
        if reply.status() == StatusCode::PRECONDITION_FAILED {
            // No cache may keep this in place of the content.
            return Ok(reply);
        }
        if !reply.status().is_redirection() || reply.status() == StatusCode::NOT_MODIFIED {
            let front = if *origin == Origin::Shared { String::new() } else { root.to_string() };
            set(&mut reply, "x-ipfs-path", front + request.head.uri.path());
            set(&mut reply, "x-ipfs-roots", roots.join(","));
            set(&mut reply, header::VARY, "Accept");
            reply.headers_mut().entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static(IMMUTABLE));
        }
        if let Some(ttl) = ttl {
            cache_for(&mut reply, ttl);
        }
        if let Some(location) = request.url_with_format() {
            set(&mut reply, header::CONTENT_LOCATION, location);
        }
        Ok(reply)
    }

    /// Returns a CID and a path that are not denied. If `root` is a name, also returns for how long it leads there.
    async fn resolve(
        &self,
        root: &Root,
        names: &[Vec<u8>],
    ) -> Result<(LongCid, Vec<u8>, Option<Duration>), GatewayError> {
        let path = names.join(&b'/');
        let (cid, path, ttl) = match root {
            Root::Cid(cid) => (*cid, path, None),
            Root::Name(name) => {
                let resolved = self.parts.names.resolve(name, &path).await?;
                (resolved.root, resolved.path, Some(resolved.ttl))
            }
        };
        if self.parts.denylist.denies_path(&cid, &path) {
            return Err(GatewayError::Denied);
        }
        Ok((cid, path, ttl))
    }

    /// Answers as the site's `_redirects` says. Returns `None` if there is no such file, or no rule matches.
    async fn by_rules(
        &self,
        request: &GatewayRequest<'_>,
        mut blocks: Blocks,
    ) -> Result<Option<Reply>, GatewayError> {
        let Address { root, names, .. } = &request.address;
        let (cid, path, ttl) = self.resolve(root, &[redirects::FILE_NAME.to_vec()]).await?;
        blocks.begin(cid, path.clone(), DagScope::Block);
        let rules = match follow(&mut blocks, cid, &path).await {
            Err(error) if is_absent(&error) => return Ok(None),
            found => found?,
        };
        let Content::File(size) = inspect(&rules.cid, &rules.block)?.content else { return Ok(None) };
        if size > redirects::MAX_FILE {
            return Err(RedirectsError::TooLarge.into());
        }
        let text = file::first_bytes(&mut file::pieces_of(&rules.cid, 0..size, blocks.clone()), size).await?;
        let Some((status, to)) = redirects::apply(&String::from_utf8_lossy(&text), names)? else {
            return Ok(None);
        };
        if status.is_redirection() {
            let mut reply = redirect(status, &redirects::with_query(&to, request.head.uri.query()));
            // Browsers would keep a permanent redirect for good, also when the name has moved on.
            ttl.into_iter().for_each(|ttl| cache_for(&mut reply, ttl));
            return Ok(Some(reply));
        }
        if !to.starts_with('/') {
            return Err(GatewayError::Unsupported("fetch a URL for a rule of _redirects"));
        }
        let address = Address {
            names: names_of(to.split(['?', '#']).next().unwrap_or_default()),
            ..request.address.clone()
        };
        let mut head = request.head.clone();
        // With the slash, a folder is served and not redirected.
        head.uri = format!("{}/", path_of(&address.names)).parse().map_err(|_| RedirectsError::LongTarget)?;
        if status != StatusCode::OK {
            conditions::PARTIAL.iter().for_each(|name| _ = head.headers.remove(name));
        }
        let mut reply =
            self.serve(&GatewayRequest { head: &head, address, ..request.clone() }, blocks).await?;
        set(&mut reply, "x-ipfs-path", format!("{root}{}", request.head.uri.path()));
        if status != StatusCode::OK {
            *reply.status_mut() = status;
        }
        Ok(Some(reply))
    }
}

fn is_absent(error: &GatewayError) -> bool {
    matches!(error, GatewayError::Read(ReadError::NoEntry { .. } | ReadError::NotAFolder(_)))
}
