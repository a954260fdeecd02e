//! Generates the tables of endpoints in `docs/reference/rest-api.md`.

use super::{Module, Permission, Route};
use crate::routes::modules;
use cluster_core::access::Scopes;
use cluster_testkit::generated_docs::check_generated;
use std::collections::BTreeMap;

const HEADER: &str =
    "| request | scope | query parameters | what it does | specific errors |\n|---|---|---|---|---|\n";

fn scope(route: &Route) -> String {
    let Permission::AnyOf(scopes) = route.endpoint.permission else { return "none".to_owned() };
    let needed = match scopes.names() {
        _ if let Some(other) = route.beside_pin => format!("`pin` and `{other}`"),
        names if names == Scopes::ALL.names() => "any".to_owned(),
        names => format!("`{}`", names.join("` or `")),
    };
    if scopes | Scopes::PUBLISH == scopes { format!("{needed}, or `publish:<name>`") } else { needed }
}

fn row(route: &Route) -> String {
    let Route { endpoint, summary, details, .. } = route;
    let method = &endpoint.method;
    let path = endpoint.path.replace("{*", "{").replace("{hash}", "{cid}");
    let scope = scope(route);
    let in_query = route.parameters.iter().filter(|(parameter, _)| parameter.place == "query");
    let mut parameters = Vec::from_iter(
        in_query
            .map(|(parameter, group)| group.map_or_else(|| format!("`{}`", parameter.name), str::to_owned)),
    );
    parameters.dedup();
    let status = if matches!(route.answers[..], [(204, ..)]) { " (204)" } else { "" };
    let effect = format!("{summary}{status}. {details}");
    let errors = Vec::from_iter(route.errors.iter().map(u16::to_string)).join(", ");
    format!(
        "| `{method} {path}` | {scope} | {} | {} | {errors} |\n",
        parameters.join(", "),
        effect.trim_end()
    )
}

#[test]
fn the_reference_is_up_to_date() {
    let mut tables = BTreeMap::new();
    for Module { section, routes, .. } in modules() {
        tables.entry(section).or_insert_with(|| HEADER.to_owned()).extend(routes.iter().map(row));
    }
    check_generated("rest-api.md", tables);
}

#[test]
fn the_security_page_classifies_every_route() {
    let routes =
        modules().into_iter().flat_map(|module| module.routes).map(|route| route.endpoint.classify());
    cluster_testkit::generated_docs::check_classified("Routes of the REST API", "| scope", routes);
}
