//! The disks of embedded nodes (reference/rest-api.md#disks).

use crate::{
    errors::{Answer, bad_request},
    parameters::{Kind::Text, LOCAL, Parameter, in_query},
    ports::Port,
    route::{Operation, Permission, Refused, Route, delete, get, post},
};
use cluster_api_server::{
    query::Query,
    reply::{empty, object},
};
use cluster_api_types::Disk;
use cluster_core::{disk::DiskAction, ports::DiskApi};
use http::{StatusCode, request::Parts};

const DISK: Parameter = in_query("path", Text, "A disk of this peer, as /disks lists it.");

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/disks", Permission::READ, Refused, list)
            .operation("listDisks", "List the disks of the embedded nodes")
            .details(
                "It returns an array of the [disks](disks.md) of the trusted peers that answer. Each \
                 has `peer`, `peername`, `path`, `has_index`, `status` (`ok`, `failed`, `draining` or \
                 `drained`), `error`, `drain_problems`, `bytes`, `unclaimed_bytes`, `capacity`, `free`, \
                 `errors` and `latency_seconds`.",
            )
            .takes(&[LOCAL])
            .json::<Vec<Disk>>("Those of the peers that answer."),
        post("/disks/drain", Permission::ADMIN, Refused, |api, head| change(DiskAction::Drain, api, head))
            .operation("drainDisk", "Move the blocks of a disk to the peer's other disks")
            .takes(&[DISK])
            .nothing("It has begun.")
            .fails(&[412]),
        delete("/disks/drain", Permission::ADMIN, Refused, |api, head| {
            change(DiskAction::Undrain, api, head)
        })
        .operation("undrainDisk", "Let a disk take blocks again")
        .takes(&[DISK])
        .nothing("Done.")
        .fails(&[412]),
        post("/disks/replace", Permission::ADMIN, Refused, |api, head| {
            change(DiskAction::Replace, api, head)
        })
        .operation("replaceDisk", "Use the empty disk that is mounted at a known path")
        .takes(&[DISK])
        .nothing("Done.")
        .fails(&[412]),
    ]
}

async fn list(Port(disks): Port<dyn DiskApi>, head: Parts) -> Answer {
    let is_local = Query::parse(head.uri.query()).switch("local") == Some("true");
    Ok(object(StatusCode::OK, &Vec::from_iter(disks.list(is_local).await.into_iter().map(Disk::from))))
}

async fn change(action: DiskAction, Port(disks): Port<dyn DiskApi>, head: Parts) -> Answer {
    let path = Query::parse(head.uri.query())
        .get("path")
        .map(str::to_owned)
        .ok_or_else(|| bad_request("give the path of the disk"))?;
    disks.change(action, path).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
