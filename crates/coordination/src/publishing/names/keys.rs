//! Makes a name without a version, and gives a name another label.

use cluster_core::{
    claims::ClaimId,
    claims::{Admission, Claim, Label, Source},
    naming::{Life, Name, Secret},
    ports::{
        cluster_api::ApiError,
        consensus::Precondition,
        name_api::{NameRef, NameReport},
    },
    tables::{Names, Write},
};
use cluster_runtime::now;

use super::{NameService, impossible};

impl NameService {
    pub(super) async fn create_name(&self, meant: NameRef, secret: Secret) -> Result<NameReport, ApiError> {
        self.catch_up().await?;
        let draft = self.draft(meant, Some(secret)).await?;
        let is_ours = |name: &mut Name| match name.key == draft.key {
            true => Ok(()),
            false => impossible("make the name", format!("{} exists", name.label)),
        };
        let (name, _) = self.change(&draft, &is_ours).await?;
        // The network knows nothing of a new key, so its first publication need not search for long.
        self.state.published.lock().extend(name.key);
        self.report(name, None).await
    }

    /// Both rows are written in one change. The record and the domains belong to the key, and the claims stay the same.
    pub(super) async fn rename_to(&self, meant: NameRef, label: Label) -> Result<NameReport, ApiError> {
        const WHAT: &str = "rename the name";
        self.catch_up().await?;
        // All turns in their order, because two labels may share one, and two renamings may cross.
        let mut turns = Vec::new();
        for turn in &self.state.turns {
            turns.push(turn.lock().await);
        }
        let mut old = self.existing(&meant).await?;
        if old.key.is_none() {
            return impossible(WHAT, "a followed name is called by its address");
        }
        if self.find(&NameRef { label: label.clone(), suffix: String::new(), ..meant }).await?.is_some() {
            return impossible(WHAT, format!("{label} exists"));
        }
        let mut new = old.clone();
        new.label = label;
        new.life.since = old.next_time(now());
        if let Some(removed) = self.reread(&new).await? {
            let time = removed.next_time(new.life.since);
            new.life.since = time;
            new.settings.changed = time;
            new.problem.0 = time;
            new.merge(removed);
        }
        if new.claims() != old.claims() {
            return impossible(
                WHAT,
                format!("its key once had other versions as {}. Choose another name", new.label),
            );
        }
        // The old row keeps its versions. Once dropped, they could not come back to this label.
        old.life = Life { since: new.life.since, secret: None };
        let rows = self
            .tables
            .store([&new, &old].map(|name| Write::put::<Names>(&name.row_key(), name)).into())
            .await?;
        drop(turns);
        self.tables.spread(&rows).await;
        for id in new.claims() {
            // If this fails, the pin only goes on showing the old label.
            _ = self.relabel(&new, id).await;
        }
        self.report(new, None).await
    }

    async fn relabel(&self, name: &Name, id: ClaimId) -> Result<(), ApiError> {
        let Some(mut claim) = self.claims.get(&name.owner, id).await?.filter(Claim::is_live) else {
            return Ok(());
        };
        let precondition = Precondition::IfMatch(claim.etag());
        if claim.source.to_string() == claim.pin.options.name {
            claim.pin.options.name = name.label.to_string();
        }
        claim.source = Source::Name(name.label.clone());
        self.claims.put(claim, Admission::Admitted, precondition).await.map(drop)
    }
}
