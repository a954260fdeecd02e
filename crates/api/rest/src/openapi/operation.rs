//! Describes what an endpoint takes and what it answers.

use super::parameters::Parameter;
use schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings};
use serde_json::{Map, Value, json};

const JSON: &str = "application/json";

/// Any request that needs a permission can get these statuses.
const USUAL_ERRORS: [u16; 9] = [400, 401, 403, 408, 413, 429, 500, 503, 504];

/// Makes the content of an answer, and adds the types in it to the generator.
type Content = fn(&mut SchemaGenerator) -> Value;

pub(super) struct Operation {
    pub(super) id: &'static str,
    summary: &'static str,
    parameters: Vec<Parameter>,
    body: Option<Value>,
    /// The successful answers.
    answers: Vec<(u16, &'static str, Option<Content>)>,
    /// A header of these, with its description.
    header: Option<(&'static str, &'static str)>,
    errors: &'static [u16],
}

pub(super) fn operation(id: &'static str, summary: &'static str) -> Operation {
    Operation {
        id,
        summary,
        parameters: Vec::new(),
        body: None,
        answers: Vec::new(),
        header: None,
        errors: &[],
    }
}

/// Returns the content of a body that is a `T`. Unlike in an answer, keys with a default may be left out.
pub(super) fn body_of<T: JsonSchema>(media_type: &str) -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    json!({ media_type: { "schema": settings.into_generator().subschema_for::<T>() } })
}

impl Operation {
    pub(super) fn takes(mut self, parameters: &[Parameter]) -> Self {
        self.parameters.extend(parameters);
        self
    }

    pub(super) fn body(self, description: &str, content: Value) -> Self {
        Self {
            body: Some(json!({ "required": true, "description": description, "content": content })),
            ..self
        }
    }

    pub(super) fn answers(mut self, description: &'static str, content: Content) -> Self {
        self.answers.push((200, description, Some(content)));
        self
    }

    pub(super) fn json<T: JsonSchema>(self, description: &'static str) -> Self {
        self.answers(description, |types| json!({ JSON: { "schema": types.subschema_for::<T>() } }))
    }

    /// The answer is a list of `T`, which may be empty.
    pub(super) fn lines<T: JsonSchema>(self, description: &'static str) -> Self {
        self.answers(description, lines_of::<T>).nothing("The list is empty.")
    }

    pub(super) fn nothing(mut self, description: &'static str) -> Self {
        self.answers.push((204, description, None));
        self
    }

    pub(super) fn header(self, header: (&'static str, &'static str)) -> Self {
        Self { header: Some(header), ..self }
    }

    /// Names the statuses besides [`USUAL_ERRORS`].
    pub(super) fn fails(self, errors: &'static [u16]) -> Self {
        Self { errors, ..self }
    }

    pub(super) fn describe(self, is_open: bool, types: &mut SchemaGenerator) -> Value {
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
        for status in USUAL_ERRORS.iter().filter(|_| !is_open).chain(self.errors) {
            responses
                .insert(status.to_string(), json!({ "$ref": format!("#/components/responses/{status}") }));
        }
        let parameters = Value::from_iter(self.parameters.iter().map(Parameter::describe));
        let mut described = json!({ "operationId": self.id, "summary": self.summary, "parameters": parameters, "responses": responses });
        if let Some(body) = self.body {
            described["requestBody"] = body;
        }
        described
    }
}

/// OpenAPI 3.1 has no way to describe one JSON object per line.
pub(super) fn lines_of<T: JsonSchema>(types: &mut SchemaGenerator) -> Value {
    json!({ JSON: { "schema": {}, "x-line-schema": types.subschema_for::<T>() } })
}
