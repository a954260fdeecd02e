//! Declares a route: its path, permission and handler, what it takes and what it answers. The router, the OpenAPI
//! document and the tables of the reference are all made from that.

#[cfg(test)]
mod reference;

pub(crate) use cluster_api_server::{
    admission::{
        ForTenants::{Own, Refused, Shared},
        Permission,
    },
    request_body::BodyUse::{Streamed, Whole},
    routes::{delete, get, patch, post},
};

use crate::{
    parameters::{Group, Parameter},
    ports::State,
};
use cluster_api_server::routes::Endpoint;
use schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings};
use serde_json::{Map, Value, json};

pub(crate) const ETAG: (&str, &str) = ("ETag", "Tag of the pin. It changes with every change of the pin.");
pub(crate) const NEXT_CURSOR: (&str, &str) =
    ("X-Next-Cursor", "The cursor of the next page. Missing on the last page.");

const JSON: &str = "application/json";

/// Any request that needs a permission can get these statuses.
const USUAL_ERRORS: [u16; 9] = [400, 401, 403, 408, 413, 429, 500, 503, 504];

/// Makes the content of an answer, and adds the types in it to the generator.
type Content = fn(&mut SchemaGenerator) -> Value;

pub(crate) struct Route {
    pub(crate) endpoint: Endpoint<State>,
    id: &'static str,
    summary: &'static str,
    #[cfg_attr(not(test), expect(dead_code, reason = "a test generates the reference"))]
    details: &'static str,
    /// Differs from that of its module.
    tag: Option<&'static str>,
    /// The scope that a token needs besides `pin`.
    beside_pin: Option<&'static str>,
    /// Each with the name of its group.
    parameters: Vec<(Parameter, Option<&'static str>)>,
    body: Option<Value>,
    /// The successful answers.
    answers: Vec<(u16, &'static str, Option<Content>)>,
    /// A header of these, with its description.
    header: Option<(&'static str, &'static str)>,
    errors: &'static [u16],
}

/// The routes that one module declares.
pub(crate) struct Module {
    /// The heading in the reference under which its routes are listed.
    #[cfg_attr(not(test), expect(dead_code, reason = "a test generates the reference"))]
    pub(crate) section: &'static str,
    /// Their tag in the OpenAPI document.
    pub(crate) tag: &'static str,
    pub(crate) routes: Vec<Route>,
}

pub(crate) trait Operation {
    /// Begins the description. Generated clients name their methods after `id`, so it must never change.
    fn operation(self, id: &'static str, summary: &'static str) -> Route;
}

impl Operation for Endpoint<State> {
    fn operation(self, id: &'static str, summary: &'static str) -> Route {
        Route {
            endpoint: self,
            id,
            summary,
            details: "",
            tag: None,
            beside_pin: None,
            parameters: Vec::new(),
            body: None,
            answers: Vec::new(),
            header: None,
            errors: &[],
        }
    }
}

/// Returns the content of a body that is a `T`. Unlike in an answer, keys with a default may be left out.
pub(crate) fn body_of<T: JsonSchema>(media_type: &str) -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    json!({ media_type: { "schema": settings.into_generator().subschema_for::<T>() } })
}

impl Route {
    pub(crate) fn takes(mut self, parameters: &[Parameter]) -> Self {
        self.parameters.extend(parameters.iter().map(|parameter| (*parameter, None)));
        self
    }

    pub(crate) fn takes_group(mut self, (name, parameters): Group) -> Self {
        self.parameters.extend(parameters.iter().map(|parameter| (*parameter, Some(name))));
        self
    }

    /// Adds Markdown that follows the summary in the reference.
    pub(crate) fn details(self, details: &'static str) -> Self {
        Self { details, ..self }
    }

    pub(crate) fn tag(self, tag: &'static str) -> Self {
        Self { tag: Some(tag), ..self }
    }

    /// Documents a check that the handler makes.
    pub(crate) fn needs_pin_and_unpin(self) -> Self {
        Self { beside_pin: Some("unpin"), ..self }
    }

    /// Documents a check that the handler makes.
    pub(crate) fn needs_pin_and_read(self) -> Self {
        Self { beside_pin: Some("read"), ..self }
    }

    pub(crate) fn request_body(self, description: &str, content: Value) -> Self {
        Self {
            body: Some(json!({ "required": true, "description": description, "content": content })),
            ..self
        }
    }

    pub(crate) fn answers(mut self, description: &'static str, content: Content) -> Self {
        self.answers.push((200, description, Some(content)));
        self
    }

    pub(crate) fn json<T: JsonSchema>(self, description: &'static str) -> Self {
        self.answers(description, |types| json!({ JSON: { "schema": types.subschema_for::<T>() } }))
    }

    /// The answer is a list of `T`, which may be empty.
    pub(crate) fn lines<T: JsonSchema>(self, description: &'static str) -> Self {
        self.answers(description, lines_of::<T>).nothing("The list is empty.")
    }

    pub(crate) fn download(self, description: &'static str) -> Self {
        self.answers(description, |_| octet_stream())
    }

    pub(crate) fn nothing(mut self, description: &'static str) -> Self {
        self.answers.push((204, description, None));
        self
    }

    pub(crate) fn header(self, header: (&'static str, &'static str)) -> Self {
        Self { header: Some(header), ..self }
    }

    /// Names the statuses besides [`USUAL_ERRORS`].
    pub(crate) fn fails(self, errors: &'static [u16]) -> Self {
        Self { errors, ..self }
    }

    /// Returns the operation object of OpenAPI.
    pub(crate) fn describe(self, module_tag: &str, types: &mut SchemaGenerator) -> Value {
        let Endpoint { permission, tenants, .. } = self.endpoint;
        let mut responses = Map::new();
        for (status, description, content) in self.answers {
            let mut response = json!({ "description": description });
            content.inspect(|content| response["content"] = content(types));
            if let Some((name, description)) = self.header {
                response["headers"] =
                    json!({ name: { "description": description, "schema": { "type": "string" } } });
            }
            responses.insert(status.to_string(), response);
        }
        for status in USUAL_ERRORS.iter().filter(|_| permission != Permission::Open).chain(self.errors) {
            responses
                .insert(status.to_string(), json!({ "$ref": format!("#/components/responses/{status}") }));
        }
        let parameters = Value::from_iter(self.parameters.iter().map(|(parameter, _)| parameter.describe()));
        let mut described = json!({ "operationId": self.id, "summary": self.summary, "parameters": parameters, "responses": responses });
        if let Some(body) = self.body {
            described["requestBody"] = body;
        }
        described["tags"] = json!([self.tag.unwrap_or(module_tag)]);
        described["x-tenants"] = json!(format!("{tenants:?}").to_lowercase());
        match permission {
            Permission::Open => described["security"] = json!([]),
            _ if let Some(other) = self.beside_pin => {
                described["x-scopes"] = json!(["admin"]);
                described["x-scopes-together"] = json!(["pin", other]);
            }
            Permission::AnyOf(scopes) => described["x-scopes"] = json!(scopes.names()),
        }
        described
    }
}

/// OpenAPI 3.1 has no way to describe one JSON object per line.
pub(crate) fn lines_of<T: JsonSchema>(types: &mut SchemaGenerator) -> Value {
    json!({ JSON: { "schema": {}, "x-line-schema": types.subschema_for::<T>() } })
}

pub(crate) fn bytes() -> Value {
    json!({ "type": "string", "format": "binary" })
}

pub(crate) fn octet_stream() -> Value {
    json!({ "application/octet-stream": { "schema": bytes() } })
}
