//! Checks of what holds the content: Kubo, or the embedded node.

use super::Report;
use cluster_admin::content::kubo_config;
use cluster_config::Config;
use cluster_config::Environment;
use cluster_core::byte_size::ByteSize;
use cluster_core::ports::{IpfsConnector, ipfs_connector::IpfsError};
use cluster_kubo::{Kubo, KuboConfig, TooOld};
use std::{fs, path::Path, time::Duration};

/// From this fill on, a store is nearly full.
const FULL_PERCENT: u64 = 90;

const ANSWER_LIMIT: Duration = Duration::from_secs(10);

impl Report {
    /// Returns false if the node's own folder has failed. Another check might then hang on it.
    pub(super) async fn check_disks(
        &mut self,
        base: &Path,
        config: &Config,
        environment: &Environment,
    ) -> bool {
        let Some(embedded) = &config.embedded else { return true };
        let told = if self.running { cluster_admin::own_disks(config, environment).await } else { None };
        let is_usable = told.iter().flatten().all(|disk| !disk.has_index || disk.status != "failed");
        let (used, failed) = if let Some(disks) = told {
            let used = disks.iter().map(|disk| disk.bytes).sum();
            (
                used,
                disks
                    .into_iter()
                    .filter(|disk| disk.status == "failed")
                    .map(|disk| (disk.path.into(), disk.error))
                    .collect(),
            )
        } else {
            let found = cluster_blockstore::find_disks(&base.join(&embedded.folder)).unwrap_or_default();
            let packs = found.present.iter().flat_map(|disk| fs::read_dir(disk.join("packs"))).flatten();
            (packs.filter_map(|pack| Some(pack.ok()?.metadata().ok()?.len())).sum(), found.missing)
        };
        for (disk, cause) in failed {
            self.found(
                "disk-failed",
                format!("the disk {} has failed: {cause}", disk.display()),
                "mount it again, or replace it. Keep it while `cluster-ctl disks ls` lists it as failed",
            );
        }
        let max = embedded.storage_max.map_or(0, |size| size.bytes());
        self.check_fill("node-full", "the embedded node", (used, max), "ipfs_connector.embedded.storage_max");
        is_usable
    }

    pub(super) async fn check_content(&mut self, config: &Config) {
        if config.embedded.is_some() {
            return;
        }
        let address = &config.ipfshttp.node_multiaddress;
        let checked =
            match Kubo::new(KuboConfig { ipfs_request_timeout: ANSWER_LIMIT, ..kubo_config(config) }) {
                Ok(kubo) => self.check_kubo(&kubo).await.map_err(|error| error.to_string()),
                Err(error) => Err(error.to_string()),
            };
        if let Err(error) = checked {
            self.found(
                "kubo-absent",
                format!("Kubo cannot be used at {address}: {error}"),
                "start Kubo, or correct node_multiaddress and api_secret in ipfs_connector.ipfshttp",
            );
        }
    }

    async fn check_kubo(&mut self, kubo: &Kubo) -> Result<(), IpfsError> {
        if let Some(old) = TooOld::of(kubo.version().await?) {
            self.found("kubo-old", old.to_string(), TooOld::REMEDY);
        }
        // A large repository may take long to say its size. That is no mistake.
        match kubo.repo_stat().await {
            Ok(repo) => self.check_fill(
                "kubo-full",
                "Kubo",
                (repo.repo_size, repo.storage_max),
                "Kubo's Datastore.StorageMax",
            ),
            Err(IpfsError::Timeout { .. }) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn check_fill(&mut self, check: &'static str, what: &str, (used, max): (u64, u64), setting: &str) {
        if max > 0 && used >= max / 100 * FULL_PERCENT {
            self.found(
                check,
                format!("{what} is full, or nearly: it uses {} of {}", ByteSize::readable(used, max), ByteSize::readable(max, max)),
                format!("raise {setting}, run `cluster-ctl ipfs gc`, or add a peer and run `cluster-ctl rebalance`"),
            );
        }
    }
}
