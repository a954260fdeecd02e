//! Lists the pins that match filters. `pin ls` prints them, and `pin edit` and `pin rm` change the same ones.

use crate::failure::Failure;
use cluster_client::{
    Client, PinKindFilter, Search,
    api_types::{OwnedPin, Pin},
};
use futures_util::{Stream, TryStreamExt};
use std::future::ready;

/// The values of `--health`.
pub(super) const FIGURES: [&str; 8] = [
    "below-factor",
    "below-minimum",
    "single-copy",
    "no-copy",
    "never-arrived",
    "misplaced",
    "against-policy",
    "stuck",
];

pub(super) struct Listing {
    pub(super) search: Search,

    pub(super) health: Option<String>,
}

impl Listing {
    pub(super) async fn pins(
        &self,
        client: &Client,
    ) -> Result<impl Stream<Item = Result<OwnedPin, Failure>>, Failure> {
        let Self { search, health } = self;
        let Search { tenant, text, .. } = search;
        if let Some(filter) = search.filter.as_ref().filter(|_| health.is_none())
            && PinKindFilter::parse(filter).0.is_only_bad()
            && filter != "bad-type"
        {
            return Err(Failure::client("parsing filter flag", "invalid filter name"));
        }
        if tenant.is_some() || text.is_some() {
            // A peer that knows no owners would ignore these flags, and list everybody's pins.
            client.endpoints().await?;
        }
        if let Some(tenant) = tenant {
            client.tenant(tenant).await?;
        }
        let pins = match health {
            Some(figure) => client.counted_pins(&figure.replace('-', "_")).await?,
            None => client.search_pins(search).await?,
        };
        // Go peers ignore the search.
        Ok(pins.err_into().try_filter(|found| {
            let Pin { options, .. } = &found.pin;
            ready(
                tenant.is_some()
                    || search.finds(&options.name, options.metadata.as_ref(), found.pin.first_pinned()),
            )
        }))
    }
}
