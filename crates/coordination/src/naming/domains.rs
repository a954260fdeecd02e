//! The domains under which the gateways serve names (reference/names.md#domains).

use std::collections::{BTreeMap, BTreeSet};

use cluster_core::{
    PeerId,
    access::Caller,
    naming::{Assignment, Name},
    ports::{
        cluster_api::ApiError,
        name_api::{DomainReport, NameRef},
    },
    tables::{Domains, Rows, Write},
};
use cluster_names::{Domain, IpnsName};

use super::{Naming, changing::address, impossible};

/// Each domain takes a certificate.
const MAX_FOR_TENANT: usize = 10;

impl Naming {
    /// Lists the domains for which this peer is to have certificates. A follower cannot get any: nobody answers its challenges.
    pub fn domains(&self) -> BTreeSet<String> {
        self.roster.rows().keys::<Domains>().filter(|_| !self.roster.is_follower).collect()
    }

    pub(super) fn domains_by_key(&self) -> BTreeMap<PeerId, Vec<String>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        self.roster
            .rows()
            .list::<Domains>()
            .for_each(|(domain, to)| all.entry(to.key).or_default().push(domain));
        all
    }

    pub(super) async fn assign(
        &self,
        meant: NameRef,
        domain: String,
        by: Caller,
    ) -> Result<DomainReport, ApiError> {
        const WHAT: &str = "add the domain";
        self.catch_up().await?;
        let (name, resolver) = (self.existing(&meant).await?, &self.records.resolver);
        let Some((key, parsed)) = name.key.zip(domain.parse::<Domain>().ok()) else {
            return impossible(WHAT, "that takes a published name and a valid domain");
        };
        let (link, addresses) = tokio::join!(resolver.dnslink(&parsed), resolver.addresses(&parsed));
        let linked =
            link.ok().and_then(|(path, _)| IpnsName::key(path.strip_prefix("/ipns/")?.trim_end_matches('/')));
        let text =
            (linked != Some(key)).then(|| format!("_dnslink.{domain}. TXT \"dnslink={}\"", address(&name)));
        // Asking again only checks DNS. So a domain that the operator has granted needs no proof.
        let before = resolver.assignment(&parsed).filter(|before| before.key == key);
        let rests_on_dns = before.map_or(by.tenant.is_some(), |before| before.rests_on_dns);
        if let Some(text) = text.as_ref().filter(|_| rests_on_dns && before.is_none()) {
            return impossible(
                WHAT,
                format!("prove that it is yours with this record in DNS, and try again: {text}"),
            );
        }
        let write = |known: &Rows| {
            if text.is_some()
                && let Some(other) = known.get::<Domains>(&domain).filter(|other| other.key != key)
            {
                return impossible(
                    WHAT,
                    format!("it leads to /ipns/{}. Remove it from that name first", IpnsName::Key(other.key)),
                );
            }
            if rests_on_dns
                && known.list::<Domains>().filter(|(other, to)| to.key == key && *other != domain).count()
                    >= MAX_FOR_TENANT
            {
                return impossible(WHAT, format!("a tenant's name can have {MAX_FOR_TENANT} domains"));
            }
            Ok(vec![Write::put::<Domains>(&domain, &Assignment { key, rests_on_dns })])
        };
        if before.is_none() {
            self.tables.write(write).await?;
        }
        let host = addresses.is_empty().then(|| format!("{domain}. A <IP address of a peer with a gateway>"));
        Ok(DomainReport { domain, addresses, missing: host.into_iter().chain(text).collect() })
    }

    /// Takes all domains from a name, or `only` one. Returns how many it had.
    pub(super) async fn unassign(&self, name: &Name, only: Option<&String>) -> Result<usize, ApiError> {
        let mut domains = name.key.and_then(|key| self.domains_by_key().remove(&key)).unwrap_or_default();
        domains.retain(|domain| only.is_none_or(|only| only == domain));
        if !domains.is_empty() {
            self.tables.write(|_| Ok(domains.iter().map(Write::delete::<Domains>).collect())).await?;
        }
        Ok(domains.len())
    }
}
