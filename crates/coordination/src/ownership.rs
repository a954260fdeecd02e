//! Who wants which content kept: tenants, their claims, and their MFS (ADR 0030).

pub(crate) mod claims;
pub(crate) mod mfs;
pub(crate) mod tenant_pins;
mod tenant_view;
pub(crate) mod tenants;
