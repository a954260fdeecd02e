//! Who is trusted, and the cluster secret (reference/trust.md).

use crate::{
    errors::Answer,
    parameters::{Kind::Flag, flags, in_query},
    ports::Port,
    route::{Operation, Permission, Refused, Route, get, post},
    tokens::secret,
};
use cluster_api_server::reply::object;
use cluster_api_types::{ExportedSecret, SecretStatus, TrustReport};
use cluster_core::ports::{MembershipApi, SecretApi, secret_api::RotateOptions};
use http::{StatusCode, request::Parts};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/trust", Permission::READ, Refused, get_trust)
            .operation("getTrust", "See whom this peer trusts, and why")
            .json::<TrustReport>("The peers.")
            .fails(&[404]),
        get("/secret", Permission::ADMIN, Refused, get_secret)
            .operation("getSecretStatus", "See which peers have the newest cluster secret")
            .json::<SecretStatus>("The last rotation.")
            .fails(&[404, 412]),
        post("/secret/rotate", Permission::ADMIN, Refused, post_rotate)
            .operation("rotateSecret", "Replace the cluster secret")
            .details("See [rotating the secret](trust.md#rotating-the-secret).")
            .takes(&[
                in_query("followers", Flag, "Give the new secret to everybody who has the old one."),
                in_query(
                    "force",
                    Flag,
                    "Do so although a silent writer may still run, and trust the old secret.",
                ),
            ])
            .json::<SecretStatus>("The new rotation.")
            .fails(&[404, 412]),
        post("/secret/retire", Permission::ADMIN, Refused, post_retire)
            .operation("retireSecret", "Stop accepting the replaced secrets")
            .takes(&[in_query("force", Flag, "Do so although a recipient has not confirmed the new one.")])
            .json::<SecretStatus>("The last rotation.")
            .fails(&[404, 412]),
        post("/secret/export", Permission::ADMIN, Refused, post_export)
            .operation("exportSecret", "Get the newest cluster secret")
            .json::<ExportedSecret>("The secret.")
            .fails(&[404, 412]),
    ]
}

async fn get_trust(Port(membership): Port<dyn MembershipApi>) -> Answer {
    Ok(object(StatusCode::OK, &TrustReport::from(membership.trust().await?)))
}

async fn get_secret(Port(secrets): Port<dyn SecretApi>) -> Answer {
    Ok(object(StatusCode::OK, &SecretStatus::from(secrets.status().await?)))
}

async fn post_rotate(Port(secrets): Port<dyn SecretApi>, head: Parts) -> Answer {
    let [with_followers, force] = flags(&head.uri, ["followers", "force"])?;
    let options = RotateOptions { with_followers, force };
    Ok(object(StatusCode::OK, &SecretStatus::from(secrets.rotate(options).await?)))
}

async fn post_retire(Port(secrets): Port<dyn SecretApi>, head: Parts) -> Answer {
    let [force] = flags(&head.uri, ["force"])?;
    Ok(object(StatusCode::OK, &SecretStatus::from(secrets.retire(force).await?)))
}

async fn post_export(Port(secrets): Port<dyn SecretApi>) -> Answer {
    Ok(secret(&ExportedSecret::from(secrets.export().await?)))
}
