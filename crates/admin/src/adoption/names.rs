//! Makes Kubo's keys names of the cluster, which go on from Kubo's last records.

use super::{
    AdoptError, Adoption,
    folder::{Key, Last},
};
use crate::progress::Progress;
use cluster_api_types::Name;
use cluster_client::{IpfsPath, NameSettings};
use cluster_core::{Cid, PeerId, PinMode, claims::Label, naming::Secret, parse_cid};
use cluster_ipns::IpnsName;
use cluster_runtime::{now, say};
use std::collections::{HashMap, HashSet};

/// Keeps Kubo's name if that is valid and free. Otherwise the end of the address makes it unique.
fn label_for(name: &str, address: &str, taken: &HashSet<String>) -> String {
    if name.parse::<Label>().is_ok() && !taken.contains(name) {
        return name.to_owned();
    }
    let words = name.split(|sign: char| !sign.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let start = String::from_iter(words.flat_map(|word| word.chars().chain(['-'])).take(50));
    start + &address[address.len() - 8..]
}

impl Adoption<'_> {
    pub(super) async fn adopt_names(&self, keys: &[Key]) -> Result<(), AdoptError> {
        let mut lines = self.peer.names(None).list().await?;
        let mut ours = HashMap::new();
        while let Some(name) = lines.next().await.transpose()? {
            if name.tenant.is_empty() && !name.followed {
                ours.insert(name.address.clone(), name);
            }
        }
        let taken = HashSet::from_iter(ours.values().map(|name| name.name.clone()));
        let mut seen = HashSet::new();
        for Key { name, pair, last } in keys {
            let what = format!("the key {name:?}");
            let Some(pair @ (id, _)) = pair else {
                self.problem(&what, cluster_ipns::key_file::KeyError::Unreadable);
                continue;
            };
            let address = format!("/ipns/{}", IpnsName::Key(*id));
            let there = ours.get(&address);
            if !seen.insert(id) {
                say!("{what} is a second name of {address}, and is left out.");
            } else if there.is_none() && self.journal.has(&format!("key {id}")) {
                self.removed.update(|count| count + 1);
            } else {
                let label =
                    there.map_or_else(|| label_for(name, &address, &taken), |there| there.name.clone());
                say!("{what} is the name {label}: {address}");
                if *last == Last::Unknown && there.is_none_or(|name| name.versions.is_empty()) {
                    self.left.borrow_mut().push(format!("any expired record of {what}, which this datastore does not give out. If the key is in use, publish it again"));
                }
                Box::pin(self.adopt_name(&what, &label, pair, last, there)).await?;
            }
        }
        Ok(())
    }

    async fn adopt_name(
        &self,
        what: &str,
        label: &str,
        pair: &(PeerId, Secret),
        last: &Last,
        there: Option<&Name>,
    ) -> Result<(), AdoptError> {
        // No key has published once a second since 1970.
        let above_any = now().0 / 1000;
        let id = pair.0;
        let (known, path) = match last {
            Last::Record { sequence, path } => (*sequence, path),
            _ if there.is_some() => return Ok(()),
            Last::Nothing => return self.import(what, label, pair, 0).await.map(drop),
            Last::Unknown => return self.import(what, label, pair, above_any).await.map(drop),
        };
        let sequence = known.unwrap_or(above_any);
        let by_us = |version| format!("version {version} {id}");
        let done = format!("record {id} {} {path:?}", known.unwrap_or(0));
        if self.journal.has(&done) {
            return Ok(());
        }
        if let Some(current) =
            there.and_then(|name| name.versions.first()).filter(|it| !self.journal.has(&by_us(it.version)))
        {
            if current.version > sequence
                || (current.version == sequence && *path == format!("/ipfs/{}", current.cid))
            {
                say!("it keeps its version {}.", current.version);
            } else {
                self.problem(what, format!("both Kubo and the cluster have published it. Import it with --sequence {sequence}, and publish what is right"));
            }
            return Ok(());
        }
        let Some(cid) = self.copy_target(what, path).await? else {
            // With Kubo's own number, the cluster would take up its record, and search the network for the content.
            return self
                .import(what, label, pair, sequence.saturating_add((!self.options.fetch_lost).into()))
                .await
                .map(drop);
        };
        let Some(name) = self.import(what, label, pair, sequence).await? else { return Ok(()) };
        if name.fetching.is_some_and(|found| found.version > sequence) {
            say!("the network has a newer record than Kubo, which the cluster takes instead.");
        } else if let Ok(path) = IpfsPath::parse(&format!("/ipfs/{cid}"))
            && let Some(name) = self.unless_refused(
                what,
                self.peer.names(None).publish(label, &path, &NameSettings::default()).await,
            )?
        {
            self.journal.note(&[by_us(name.versions.first().map_or(0, |current| current.version)), done])?;
        }
        Ok(())
    }

    /// Copies what a record leads to, and returns its CID if it is whole.
    async fn copy_target(&self, what: &str, path: &str) -> Result<Option<Cid>, AdoptError> {
        let found = if path.starts_with("/ipfs/") { self.kubo.resolve_offline(path).await? } else { None };
        let Some(cid) = found.and_then(|cid| parse_cid(&cid).ok()) else {
            self.problem(
                what,
                format!("its record leads to {path:?}, which is no content of Kubo. Publish the name again"),
            );
            return Ok(None);
        };
        let loss =
            self.copier.copy(&cid, PinMode::Recursive, &Progress::of_pins_to_store("reading", 1)).await?;
        self.copier.flush().await?;
        Ok(loss
            .inspect(|loss| self.problem(&format!("the content of {what}"), loss))
            .is_none()
            .then_some(cid))
    }

    async fn import(
        &self,
        what: &str,
        label: &str,
        (id, secret): &(PeerId, Secret),
        sequence: u64,
    ) -> Result<Option<Name>, AdoptError> {
        if self.options.dry_run {
            return Ok(None);
        }
        let name = self.unless_refused(
            what,
            self.peer.names(None).import_key(label, secret.0.clone().into(), Some(sequence)).await,
        )?;
        self.journal.note(name.as_ref().map(|_| format!("key {id}")).as_slice())?;
        Ok(name)
    }
}
