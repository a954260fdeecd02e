//! The domains under which the gateways serve names (reference/names.md#domains).

use super::certificates::{CERTIFICATE_STATES, by_name};
use std::collections::{BTreeMap, BTreeSet};

use cluster_core::{
    PeerId,
    access::Caller,
    naming::Assignment,
    ports::{
        cluster_api::ApiError,
        name_api::{DomainReport, NameRef},
    },
    tables::{Domains, Rows, Write},
};
use cluster_ipns::{Domain, IpnsName};

use super::{NameService, impossible};
use crate::publishing::names::update::address;

/// Each domain takes a certificate.
const MAX_FOR_TENANT: usize = 10;

/// Each domain comes with why its certificate is failing, if it is.
pub(super) type DomainsByKey = BTreeMap<PeerId, Vec<(String, Assignment, Option<String>)>>;

impl NameService {
    /// Lists the domains for which this peer is to have certificates. A follower cannot get any: nobody answers its challenges.
    pub fn domains(&self) -> BTreeSet<String> {
        self.roster.rows().keys::<Domains>().filter(|_| !self.roster.is_follower).collect()
    }

    pub(super) fn domains_by_key(&self) -> DomainsByKey {
        let mut all = DomainsByKey::new();
        let mut states = by_name(self.topic_rpc.ask_self(CERTIFICATE_STATES, Default::default()));
        for (domain, to) in self.roster.rows().list::<Domains>() {
            let error = states.remove(&domain).map(|state| state.error).filter(|error| !error.is_empty());
            all.entry(to.key).or_default().push((domain, to, error));
        }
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
        let name = self.existing(&meant).await?;
        let resolver = &self.records.resolver;
        let Some((key, parsed)) = name.key.zip(domain.parse::<Domain>().ok()) else {
            return impossible(WHAT, "that takes a published name and a valid domain");
        };
        let (link, addresses) = tokio::join!(resolver.dnslink(&parsed), resolver.addresses(&parsed));
        let linked =
            link.ok().and_then(|(path, _)| IpnsName::key(path.strip_prefix("/ipns/")?.trim_end_matches('/')));
        let text =
            (linked != Some(key)).then(|| format!("_dnslink.{domain}. TXT \"dnslink={}\"", address(&name)));
        // Asking again only checks DNS. So a domain that the operator has granted needs no proof.
        let before = resolver.assignment(&parsed).filter(|before| before.is_of(&name));
        let rests_on_dns = before.map_or(by.tenant.is_some(), |before| before.rests_on_dns);
        if let Some(text) = text.as_ref().filter(|_| rests_on_dns && before.is_none()) {
            return impossible(
                WHAT,
                format!("prove that it is yours with this record in DNS, and try again: {text}"),
            );
        }
        let write = |known: &Rows| {
            // DNS cannot decide between two owners of one key.
            if let Some(other) = known.get::<Domains>(&domain).filter(|other| !other.is_of(&name))
                && (text.is_some() || other.key == key)
            {
                return impossible(
                    WHAT,
                    format!("it leads to /ipns/{}. Remove it from that name first", IpnsName::Key(other.key)),
                );
            }
            if rests_on_dns
                && known.list::<Domains>().filter(|(other, to)| to.is_of(&name) && *other != domain).count()
                    >= MAX_FOR_TENANT
            {
                return impossible(WHAT, format!("a tenant's name can have {MAX_FOR_TENANT} domains"));
            }
            Ok(vec![Write::put::<Domains>(
                &domain,
                &Assignment { key, rests_on_dns, owner: Some(name.owner.number()) },
            )])
        };
        if before.is_none() {
            self.tables.write(write).await?;
        } else {
            self.certificate_states(None, Some(&domain)).await;
        }
        let host = addresses.is_empty().then(|| format!("{domain}. A <IP address of a peer with a gateway>"));
        Ok(DomainReport { domain, addresses, missing: host.into_iter().chain(text).collect() })
    }

    /// Removes the domains that are meant, and returns their number.
    pub(super) async fn remove_domains(
        &self,
        is_meant: &(dyn Fn(&str, &Assignment) -> bool + Sync),
    ) -> Result<usize, ApiError> {
        self.rewrite_domains(&|domain, to| is_meant(&domain, &to).then(|| Write::delete::<Domains>(&domain)))
            .await
    }

    /// Writes the owner into the domains that 0.4.0 has given to `key`. Once a second owner imports it, nobody can tell.
    pub(super) async fn record_domain_owner(&self, key: PeerId) -> Result<(), ApiError> {
        let names = self.names_with(key).await?;
        let with_owner =
            |domain, to: Assignment| match Vec::from_iter(names.iter().filter(|name| to.is_of(name)))[..] {
                [only] if to.owner.is_none() => Some(Write::put::<Domains>(
                    &domain,
                    &Assignment { owner: Some(only.owner.number()), ..to },
                )),
                _ => None,
            };
        self.rewrite_domains(&with_owner).await.map(drop)
    }

    async fn rewrite_domains(
        &self,
        write: &(dyn Fn(String, Assignment) -> Option<Write> + Sync),
    ) -> Result<usize, ApiError> {
        let writes = |known: &Rows| {
            Vec::from_iter(known.list::<Domains>().filter_map(|(domain, to)| write(domain, to)))
        };
        let count = writes(&self.roster.rows()).len();
        if count > 0 {
            self.tables.write(|known| Ok(writes(known))).await?;
        }
        Ok(count)
    }
}
