//! Lists, takes over and removes file systems (reference/files.md#taking-over).

use crate::{
    cluster::Cluster,
    errors::{Answer, bad_request},
    request::path,
    tenants::tenant_meant,
};
use cluster_api_server::{
    query::Query,
    reply::{empty, object},
};
use cluster_api_types::{FilesRoot, Resolved, parse_peer_id};
use cluster_core::{claims::Owner, parse_cid, ports::files_api::FilesSource};
use http::{StatusCode, request::Parts};

pub(crate) async fn list_files(Cluster(api): Cluster, head: Parts) -> Answer {
    let roots = api.files()?.list(tenant_meant(&*api, &head)?).await?;
    let tenants = api.tenants()?;
    let roots = roots.into_iter().map(|root| FilesRoot { tenant: tenants.label(&root.owner), ..root.into() });
    Ok(object(StatusCode::OK, &Vec::from_iter(roots)))
}

pub(crate) async fn post_files(Cluster(api): Cluster, head: Parts) -> Answer {
    let (owner, query) =
        (tenant_meant(&*api, &head)?.unwrap_or(Owner::Operator), Query::parse(head.uri.query()));
    let cid = |name| query.get(name).map(parse_cid).transpose().map_err(bad_request);
    let source = match (query.get("from"), cid("root")?, cid("since")?) {
        (Some(peer), None, None) => FilesSource::Peer(parse_peer_id(peer).map_err(bad_request)?),
        (None, Some(root), None) => FilesSource::Root(root),
        (None, Some(root), Some(since)) => FilesSource::Changes { root, since },
        _ => return Err(bad_request("give either from=<peer ID> or root=<CID>")),
    };
    let root = api.files()?.take(owner, source).await?;
    Ok(object(StatusCode::OK, &Resolved { cid: root.to_string().into() }))
}

pub(crate) async fn delete_files(Cluster(api): Cluster, head: Parts) -> Answer {
    let peer = parse_peer_id(&path::segment(&head.uri, 1)?).map_err(bad_request)?;
    api.files()?.forget(tenant_meant(&*api, &head)?.unwrap_or(Owner::Operator), peer).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
