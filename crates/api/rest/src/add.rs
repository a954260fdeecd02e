//! `POST /add`: reads a multipart form with files, and answers with one line for each added entry
//! (reference/rest-api.md#adding-content).

mod answer;
mod offer;

use crate::{
    errors::{answer as answer_error, of_upload},
    parameters::{
        ADD_FORMAT, EXPIRE_AT, EXPIRE_IN, Group,
        Kind::{Flag, Number, OneOf, Text},
        METADATA, ORIGINS, PIN_NAME, REPLICATION, REPLICATION_MAX, REPLICATION_MIN, SHARD_SIZE, UPLOAD_ID,
        UPLOAD_SIZE, USER_ALLOCATIONS, WRAP_WITH_DIRECTORY, in_query,
    },
    ports::Port,
    route::{Operation, Own, Permission, Route, Streamed, bytes, post},
};
use answer::{streamed, whole};
use axum::extract::Request;
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::Reply,
    request_body::BodyTimeout,
    upload::{
        SILENCE_LIMIT, Uploads, announced_size,
        multipart::Multipart,
        pieces,
        query::AddQuery,
        reports::{driven, driven_incremental},
    },
};
use cluster_api_types::AddedOutput;
use cluster_core::ports::{AddApi, add_api::AddRequest};
use cluster_runtime::now;
use http::{HeaderValue, StatusCode, header};
use serde_json::json;
use tokio::sync::OwnedSemaphorePermit;

const OPTIONS: Group = (
    "[options of an upload](#adding-content)",
    &[
        ADD_FORMAT,
        in_query("local", Flag, "Send the blocks only to the IPFS daemon of this peer."),
        WRAP_WITH_DIRECTORY,
        in_query("only-hash", Flag, "Only compute the CIDs. Nothing is stored or pinned."),
        in_query("no-pin", Flag, "Add the blocks without pinning them."),
        in_query(
            "keep-pin",
            Flag,
            "A root that is pinned already keeps even the options that the upload would strengthen.",
        ),
        in_query("default-name", Text, "The name for a root that is not pinned yet, if name is not given."),
        in_query("shard", Flag, "Cut the content into shards, each of which has holders of its own."),
        SHARD_SIZE,
        in_query("pin-update", Text, "With shard=true: an earlier version, whose shards are reused."),
        UPLOAD_SIZE,
        UPLOAD_ID,
        in_query("pin", Flag, "The value false means the same as no-pin=true."),
        in_query(
            "stream-channels",
            Flag,
            "With the value false, the answer is one array after everything is added.",
        ),
        in_query("progress", Flag, "Also report how much of each file was read."),
        in_query("layout", OneOf(&["balanced", "trickle"]), "How the blocks of a file are arranged."),
        in_query(
            "chunker",
            Text,
            "How files are split into blocks: size-<bytes>, rabin, rabin-<average>, \
                 rabin-<min>-<average>-<max> or buzhash.",
        ),
        in_query("hash", Text, "Name of the hash function."),
        in_query("cid-version", Number(Some(0), Some(1)), "Version of the CIDs."),
        in_query("raw-leaves", Flag, "Whether the leaves of a file are raw blocks."),
        in_query("profile", Text, "A named set of defaults for the parameters about blocks."),
        in_query("inline", Flag, "Store small content in the CID itself."),
        in_query("inline-limit", Number(Some(0), None), "The size limit for inline, in bytes."),
        in_query("max-file-links", Number(Some(1), None), "How many links a block of a file has at most."),
        in_query(
            "max-directory-links",
            Number(Some(0), None),
            "How many links the block of a folder has at most.",
        ),
        in_query(
            "max-hamt-fanout",
            Number(Some(1), None),
            "How many links a block of a large (HAMT) folder has at most.",
        ),
        in_query("preserve-mode", Flag, "Store permissions with the content."),
        in_query("preserve-mtime", Flag, "Store modification times with the content."),
        PIN_NAME,
        REPLICATION,
        REPLICATION_MIN,
        REPLICATION_MAX,
        USER_ALLOCATIONS,
        EXPIRE_AT,
        EXPIRE_IN,
        METADATA,
        ORIGINS,
    ],
);

pub(crate) fn routes(uploads: Uploads) -> Vec<Route> {
    let post_add = move |adder: Port<dyn AddApi>, request: Request| post_add(adder, uploads.clone(), request);
    let files = json!({ "type": "object", "properties": { "file": { "type": "array", "items": bytes() } } });
    vec![
        post("/add", Permission::PIN, Own, post_add)
            .body(Streamed)
            .operation("addContent", "Add files and folders, and pin them")
            .takes_group(OPTIONS)
            .request_body(
                "One part for each file, with its path as the file name. The Content-Type of a folder \
                 is application/x-directory, that of a symbolic link application/symlink.",
                json!({ "multipart/form-data": { "schema": files } }),
            )
            .lines::<AddedOutput>(
                "The entries as they are added, the root last: one JSON object per line, or one array \
                 with stream-channels=false. After an error, the last line has the keys end, code and \
                 message, and the trailer X-Stream-Error has the message too.",
            )
            .fails(&[412, 501]),
        offer::route(),
    ]
}

async fn post_add(Port(adder): Port<dyn AddApi>, uploads: Uploads, request: Request) -> Reply {
    let (head, body) = request.into_parts();
    let form = match Multipart::of(&head.headers) {
        Ok(form) => form,
        Err(error) => return answer_error(StatusCode::BAD_REQUEST, &error.to_string()),
    };
    let AddQuery { request, kept, is_streamed } =
        match AddQuery::parse(&Query::parse(head.uri.query()), now()) {
            Ok(query) => query,
            Err(error) => return answer_error(error.status(), &error.to_string()),
        };
    let permit = match admit(uploads) {
        Ok(permit) => permit,
        Err(busy) => return *busy,
    };
    let pieces = pieces::pieces(body, form, BodyTimeout::of(&head.extensions).max(SILENCE_LIMIT), kept);
    let is_incremental = request.incremental.is_some();
    let reports = match adder
        .add(AddRequest { by: caller(&head), size: announced_size(&head.headers), ..request }, pieces)
    {
        Ok(reports) => reports,
        Err(error) => return of_upload(&error),
    };
    let mut reply = if is_streamed {
        let drive = if is_incremental { driven_incremental } else { driven };
        streamed(drive(reports, permit, &head.extensions), is_incremental).await
    } else {
        whole(reports, permit).await
    };
    let headers = reply.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // Close the connection, so that the rest of a failed upload is not read as the next request.
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    reply
}

/// Returns a permit to hold during an upload, or the response that refuses it.
pub(crate) fn admit(uploads: Uploads) -> Result<OwnedSemaphorePermit, Box<Reply>> {
    uploads.begin().ok_or_else(|| {
        let text = "too many uploads at once: try again when some have finished";
        let mut reply = answer_error(StatusCode::TOO_MANY_REQUESTS, text);
        reply.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
        Box::new(reply)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_above_the_limit_is_refused_until_another_ends() {
        let uploads = Uploads::default();
        let mut running = Vec::from_iter((0..1024).map(|_| admit(uploads.clone()).unwrap()));
        let busy = admit(uploads.clone()).unwrap_err();
        assert_eq!(
            (busy.status().as_u16(), &busy.headers()["retry-after"]),
            (429, &HeaderValue::from_static("5"))
        );
        running.pop();
        assert!(admit(uploads).is_ok());
    }
}
