//! The settings for all peers (reference/configuration.md#settings-for-all-peers).

use crate::{
    errors::{Answer, bad_request},
    ports::Port,
    route::{Operation, Permission, Refused, Route, Whole, body_of, get, patch},
};
use bytes::Bytes;
use cluster_api_server::{admission::auth::caller, reply::object};
use cluster_api_types::Settings;
use cluster_core::ports::{AuditApi, SettingsApi};
use http::{StatusCode, request::Parts};
use serde_json::{Map, Value};

pub(crate) fn routes() -> Vec<Route> {
    vec![
        get("/settings", Permission::READ, Refused, get_settings)
            .operation("getSettings", "See the settings for all peers")
            .json::<Settings>("The settings.")
            .fails(&[404]),
        patch("/settings", Permission::ADMIN, Refused, patch_settings)
            .body(Whole)
            .operation("editSettings", "Change settings for all peers")
            .details("The body maps [keys](configuration.md#settings-for-all-peers) to values, or to `null` to unset them.")
            .request_body("What to change.", body_of::<Map<String, Value>>("application/json"))
            .json::<Settings>("The settings.")
            .fails(&[404, 412]),
    ]
}

async fn get_settings(Port(settings): Port<dyn SettingsApi>) -> Answer {
    Ok(object(StatusCode::OK, &Settings::from(settings.get())))
}

async fn patch_settings(
    Port(settings): Port<dyn SettingsApi>,
    Port(audit): Port<dyn AuditApi>,
    head: Parts,
    body: Bytes,
) -> Answer {
    let changes =
        serde_json::from_slice::<Map<String, Value>>(&body).ok().filter(|changes| !changes.is_empty());
    let changes = changes.ok_or_else(|| {
        bad_request(r#"give the settings as JSON in the body, such as {"repin_grace_period": "2h"}"#)
    })?;
    let text = |value| match value {
        Value::Null => None,
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    };
    let changes = Vec::from_iter(changes.into_iter().map(|(key, value)| (key, text(value))));
    let report = settings.edit(changes.clone()).await?;
    for (key, value) in changes {
        audit.record(
            &caller(&head),
            value.map_or(format!("unset {key}"), |value| format!("set {key}={value}")),
        );
    }
    Ok(object(StatusCode::OK, &Settings::from(report)))
}
