//! The REST API.

mod add;
mod browse;
mod bulk;
mod conditions;
mod endpoints;
mod health;
mod membership;
mod pin_options;
mod routing;
mod streams;
