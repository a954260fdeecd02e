//! The OpenAPI 3.1 description of the REST API. Paths, methods and permissions come from the table in `routes`. The
//! rest is in `openapi.json`, which has `operations` by their ID in place of `paths`.

use super::{errors, routes};
use crate::server::{admission::Permission, reply::Reply};
use http::StatusCode;
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;

const SOURCE: &str = include_str!("openapi.json");

/// A JSON object whose values stay as they are written: generators of clients depend on the order of properties.
type Object = BTreeMap<String, Box<RawValue>>;

pub(crate) async fn get_document() -> Reply {
    match document() {
        Ok(document) => Reply::new(document.into()),
        Err(error) => errors::answer(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}

fn document() -> serde_json::Result<String> {
    let mut document: Object = serde_json::from_str(SOURCE)?;
    let mut operations: BTreeMap<String, Object> =
        serde_json::from_str(document.remove("operations").unwrap_or_default().get())?;
    let mut paths: BTreeMap<String, BTreeMap<String, Object>> = BTreeMap::new();
    for endpoint in routes::table() {
        let Some((id, mut operation)) = endpoint.operation.and_then(|id| operations.remove_entry(id)) else {
            continue;
        };
        operation.insert("operationId".to_owned(), to_raw_value(&id)?);
        match endpoint.permission {
            Permission::Open => {
                operation.insert("security".to_owned(), RawValue::from_string("[]".to_owned())?)
            }
            Permission::AnyOf(scopes) => {
                operation.insert("x-scopes".to_owned(), to_raw_value(&scopes.names())?)
            }
        };
        let methods = paths.entry(endpoint.path.replace("{*", "{")).or_default();
        methods.insert(endpoint.method.as_str().to_ascii_lowercase(), operation);
    }
    document.insert("paths".to_owned(), to_raw_value(&paths)?);
    serde_json::to_string(&document)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;
    use std::collections::BTreeSet;

    fn document() -> Value {
        serde_json::from_str(&super::document().unwrap()).unwrap()
    }

    fn operations(document: &Value) -> Vec<(String, String, &Value)> {
        let paths = document["paths"].as_object().unwrap();
        let of_path = |(path, methods): (&String, _)| {
            let methods: &serde_json::Map<String, Value> = Value::as_object(methods).unwrap();
            methods
                .iter()
                .map(|(method, operation)| (path.clone(), method.to_uppercase(), operation))
                .collect::<Vec<_>>()
        };
        paths.iter().flat_map(of_path).collect()
    }

    #[test]
    fn each_operation_belongs_to_one_endpoint() {
        let source: Value = serde_json::from_str(SOURCE).unwrap();
        let mut described: Vec<_> = source["operations"].as_object().unwrap().keys().collect();
        let mut served: Vec<_> = routes::table().iter().filter_map(|endpoint| endpoint.operation).collect();
        described.sort_unstable();
        served.sort_unstable();
        assert_eq!(described, served);
        for (path, method, operation) in operations(&document()) {
            let is_open = operation["security"] == Value::Array(Vec::new());
            assert_eq!(operation["responses"]["401"].is_null(), is_open, "{method} {path}");
        }
    }

    #[test]
    fn references_are_valid_and_operation_ids_are_unique() {
        let document = document();
        assert_eq!(document["openapi"], "3.1.0");
        assert_eq!(document["info"]["version"], env!("CARGO_PKG_VERSION"));
        let text = SOURCE;
        let references: BTreeSet<&str> =
            text.split("\"$ref\": \"#").skip(1).map(|rest| rest.split('"').next().unwrap()).collect();
        assert!(references.len() > 30);
        for reference in references {
            assert!(document.pointer(reference).is_some(), "{reference}");
        }
        let all = operations(&document);
        let names: BTreeSet<&str> = all.iter().map(|(_, _, o)| o["operationId"].as_str().unwrap()).collect();
        assert_eq!(names.len(), all.len());
        for (path, method, operation) in &all {
            let named: Vec<_> = operation["parameters"].as_array().into_iter().flatten().collect();
            let placeholders = path.matches('{').count();
            let resolved = named.iter().map(|p| document.pointer(&p["$ref"].as_str().unwrap()[1..]).unwrap());
            assert_eq!(resolved.filter(|p| p["in"] == "path").count(), placeholders, "{method} {path}");
        }
    }
}
