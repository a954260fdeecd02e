//! Puts the files of the embedded node into the daemon's MFS, for `ipfs move`.

use super::{Kubo, inventory::escaped};
use crate::rpc::{Deadline, MAX_BODY};
use cid::Cid;
use cluster_core::ports::ipfs_connector::IpfsError;
use serde_json::Value;

impl Kubo {
    /// Links the entries of a stored folder into the root of the MFS. Can be repeated.
    ///
    /// # Errors
    /// If an entry of the same name has other content, which is never replaced, or the daemon fails.
    pub async fn add_to_mfs(&self, folder: &Cid) -> Result<(), IpfsError> {
        let listing = format!("ls?arg={folder}&resolve-type=false&size=false&offline=true");
        let listed: Value = self.query(&listing).await?;
        let unreadable = || self.rpc.bad_answer(&listing, "it is no list of entries".to_owned());
        for link in listed["Objects"][0]["Links"].as_array().ok_or_else(unreadable)? {
            let (name, cid) =
                link["Name"].as_str().map(escaped).zip(link["Hash"].as_str()).ok_or_else(unreadable)?;
            let there = self.query::<Value>(&format!("files/stat?arg=/{name}&offline=true")).await;
            if !there.is_ok_and(|there| there["Hash"] == cid) {
                let copy = format!("files/cp?arg=/ipfs/{cid}&arg=/{name}");
                let deadline = Deadline::within(self.request_timeout);
                self.rpc.open(&copy, deadline).await?.whole(deadline, MAX_BODY).await?;
            }
        }
        Ok(())
    }
}
