//! Gathers what users are shown of a name.

use std::collections::BTreeMap;

use cluster_core::{
    PinKey,
    claims::{self, Owner},
    naming::{Name, Secret, read},
    ports::{
        BoxStream,
        cluster_api::ApiError,
        datastore::{Snapshot, StoreError},
        name_api::NameReport,
    },
    shards,
};
use cluster_ipns::IpnsRecord;

use super::{NameService, PAGE, domains::DomainsByKey};
use crate::{pinset_reader::pages, publishing::names::update::address};

/// How much of its address tells a name from another with its label.
const SUFFIX: usize = 8;

/// Reads the newest record of a name's own key, or of the first key that it follows.
pub(super) fn stored_record(view: &dyn Snapshot, name: &Name) -> Result<Option<IpnsRecord>, StoreError> {
    let key = name.key.or(name.found.as_ref().and_then(|found| Some(found.records.first()?.0)));
    let row = key.map(|key| read::record(view, &key)).transpose()?.flatten();
    Ok(key.zip(row).and_then(|(key, row)| IpnsRecord::stored(key, &row.bytes)))
}

impl NameService {
    pub(super) fn reports(
        &self,
        owner: Option<Owner>,
    ) -> BoxStream<'static, Result<Vec<NameReport>, ApiError>> {
        let this = self.clone();
        let domains = self.domains_by_key();
        let mut cursor = read::names_of(owner.as_ref());
        pages::stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let view = this.pinset.store.snapshot()?;
            read::next_names(&*view, &mut cursor, PAGE)?
                .into_iter()
                .filter(|name| !this.is_removed(&name.owner))
                .map(|name| this.describe(&*view, name, &domains).map(Some))
                .collect()
        })
    }

    pub(super) async fn report(&self, name: Name, note: Option<String>) -> Result<NameReport, ApiError> {
        let this = self.clone();
        let mut report = self
            .pinset
            .read(move |store| this.describe(&*store.snapshot()?, name, &this.domains_by_key()))
            .await?;
        report.notes.extend(note);
        Ok(report)
    }

    fn describe(
        &self,
        view: &dyn Snapshot,
        mut name: Name,
        domains: &DomainsByKey,
    ) -> Result<NameReport, ApiError> {
        let record = stored_record(view, &name)?;
        let address = address(&name);
        let mut called = name.label.to_string();
        let mut sizes = BTreeMap::new();
        for (cid, request) in name.claims() {
            let own = claims::read::on(view, &PinKey::from_cid(&cid), Some(&name.owner))?;
            let Some(claim) = own.iter().find(|claim| claim.request == request) else { continue };
            // The claim on a sharded version is for its root block only.
            let records = claim.is_sharded_version().then(|| shards::read::of_root(view, &claim.pin.key()));
            let layout = records.transpose()?.into_iter().flatten().find_map(|record| record.layout);
            sizes.extend(layout.map(|layout| layout.bytes).or(claim.size).map(|size| (cid, size)));
        }
        let mut notes = Vec::from_iter(self.why_lapsing(&name, record.as_ref()));
        if read::labelled(view, &name.owner, &name.label)?
            .first()
            .is_some_and(|oldest| oldest.key != name.key)
        {
            notes.push(format!("another peer has made {called} too, before the two heard of each other. Both addresses are kept"));
            called = format!("{called}~{}", &address[address.len() - SUFFIX..]);
        }
        if name.is_overtaken() {
            notes.push(format!(
                "version {} was signed elsewhere, and wins until you publish again",
                name.ahead.sequence
            ));
        }
        notes.extend(Some(name.problem.1.clone()).filter(|cause| !cause.is_empty()));
        name.life.secret = Some(Secret::default());
        let domains = name.key.and_then(|key| domains.get(&key)).into_iter().flatten();
        let domains = domains.filter(|(_, to, _)| to.is_of(&name));
        notes.extend(domains.clone().filter_map(|(domain, _, error)| {
            Some(format!("cannot get a certificate for {domain}: {}", error.as_ref()?))
        }));
        let domains = domains.map(|(domain, ..)| domain.clone()).collect();
        Ok(NameReport {
            name,
            called,
            address,
            expires: record.map(|record| record.valid_until()),
            sizes,
            domains,
            notes,
        })
    }
}
