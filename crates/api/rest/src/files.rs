//! Lists, takes over and removes file systems (reference/files.md#taking-over).

use crate::{
    errors::{Answer, bad_request},
    parameters::{
        Kind::{Flag, Text},
        PEER, TENANT, flags, in_query,
    },
    ports::Port,
    request::path,
    route::{Operation, Own, Permission, Route, delete, get, post},
    tenants::TenantMeant,
};
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::{empty, object},
};
use cluster_api_types::{FilesRoot, Resolved, parse_peer_id};
use cluster_core::{
    claims::Owner,
    parse_cid,
    ports::{
        FilesApi, TenantApi,
        files_api::{FilesSource, Untaken},
    },
};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/files", Permission::READ, Own, list_files)
            .operation("listFiles", "List the roots of the file systems of all peers")
            .takes(&[TENANT])
            .json::<Vec<FilesRoot>>("The roots. The operator gets those of all tenants too."),
        post("/files", Permission::ADMIN, Own, post_files)
            .operation("takeFiles", "Copy another file system into that of this peer")
            .details(
                "Give `from`, a peer ID, or `root`. With an earlier `root` as `since`, it takes only \
                 what is new or changed. It returns the `cid` of the new root.",
            )
            .takes(&[
                in_query("from", Text, "The ID of the peer whose files are taken."),
                in_query("root", Text, "The CID of a folder to take instead."),
                in_query(
                    "since",
                    Text,
                    "An earlier `root`. Only what is new or changed since then is taken.",
                ),
                TENANT,
            ])
            .fails(&[404, 412])
            .json::<Resolved>("The new root."),
        delete("/files/{peer}", Permission::ADMIN, Own, delete_files)
            .operation("removeFiles", "Unpin the file system of a peer that is gone")
            .takes(&[
                PEER,
                TENANT,
                in_query("force", Flag, "Also unpin files that no other file system has."),
            ])
            .fails(&[404, 412])
            .nothing("Done."),
    ]
}

async fn list_files(
    Port(files): Port<dyn FilesApi>,
    Port(tenants): Port<dyn TenantApi>,
    TenantMeant(tenant): TenantMeant,
) -> Answer {
    let roots = files.list(tenant).await?;
    let roots = roots.into_iter().map(|root| FilesRoot { tenant: tenants.label(&root.owner), ..root.into() });
    Ok(object(StatusCode::OK, &Vec::from_iter(roots)))
}

async fn post_files(
    Port(files): Port<dyn FilesApi>,
    TenantMeant(tenant): TenantMeant,
    head: Parts,
) -> Answer {
    let owner = tenant.unwrap_or(Owner::Operator);
    let query = Query::parse(head.uri.query());
    let cid = |name| query.get(name).map(parse_cid).transpose().map_err(bad_request);
    let source = match (query.get("from"), cid("root")?, cid("since")?) {
        (Some(peer), None, None) => FilesSource::Peer(parse_peer_id(peer).map_err(bad_request)?),
        (None, Some(root), None) => FilesSource::Root(root),
        (None, Some(root), Some(since)) => FilesSource::Changes { root, since },
        _ => return Err(bad_request("give either from=<peer ID> or root=<CID>")),
    };
    let root = files.take(owner, source).await?;
    Ok(object(StatusCode::OK, &Resolved { cid: root.to_string().into() }))
}

async fn delete_files(
    Port(files): Port<dyn FilesApi>,
    TenantMeant(tenant): TenantMeant,
    head: Parts,
) -> Answer {
    let peer = parse_peer_id(&path::segment(&head.uri, 1)?).map_err(bad_request)?;
    let [force] = flags(&head.uri, ["force"])?;
    let untaken = if force { Untaken::GiveUp } else { Untaken::Refuse };
    files.forget(tenant.unwrap_or(Owner::Operator), peer, untaken, caller(&head)).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
