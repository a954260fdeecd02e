//! The files `trust.json` and `forgotten_peers`, which keep trust from widening when the store is lost
//! (reference/trust.md#files).

use crate::{
    Config, KeyringFile, SideFileError, TrustedPeers,
    side_file::{parse_json, read, write_json},
};
use cluster_core::{
    PeerId,
    secret::SecretKind,
    tables::Rows,
    text,
    trust::{Trust, TrustRecord, TrustSet, TrustStorage},
};
use cluster_runtime::{PRIVATE, replace_file};
use data_encoding::BASE64;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
};

const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Json {
    format: u32,
    rows: String,
    is_accepted: Option<bool>,
    familiar: Option<Vec<String>>,
}

/// A handle to the files.
#[derive(Debug)]
pub struct TrustFiles {
    record: PathBuf,
    /// One peer ID on each line.
    forgotten: PathBuf,
    keyring: KeyringFile,
    /// Raft trusts its members, whatever the folder's cluster was before.
    is_raft: bool,
}

impl TrustFiles {
    /// Names the files in the folder `base`.
    pub fn of(base: &Path) -> Self {
        Self {
            record: base.join("trust.json"),
            forgotten: base.join("forgotten_peers"),
            keyring: KeyringFile::of(base),
            is_raft: false,
        }
    }

    /// Reads the record; `None` if the peer has never joined a cluster with the Merkle-CRDT.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn record(&self) -> Result<Option<TrustRecord>, SideFileError> {
        let decode = |Json { format, rows, is_accepted, familiar }| {
            let rows = Rows::decode(&BASE64.decode(rows.as_bytes()).ok()?)?;
            let familiar = familiar.map(|peers| peers.iter().filter_map(|peer| peer.parse().ok()).collect());
            (format == FORMAT).then_some(TrustRecord { rows, is_accepted, familiar })
        };
        let remedy =
            "Copy it from another writer, or delete it if this peer's store was neither lost nor restored";
        read(&self.record, remedy, |bytes| parse_json(bytes, decode))
    }

    /// Makes the trust of the peer `local`. With a list of `trusted_peers`, it also trusts `bootstrap`.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn open(
        self,
        local: PeerId,
        config: &Config,
        bootstrap: &[PeerId],
    ) -> Result<TrustSet, SideFileError> {
        let forgotten = read(&self.forgotten, "Correct or remove the line", |bytes| {
            let text = text::decode(bytes).map_err(|error| error.to_string())?;
            let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
            lines.map(|line| line.parse().map_err(|_| format!("{line:?} is not a peer ID"))).collect()
        })?;
        let listed = config.consensus.crdt().map(|crdt| &crdt.trusted_peers);
        let configured = match listed {
            None | Some(TrustedPeers::Everyone) => Trust::Everyone,
            Some(TrustedPeers::Only(peers)) => Trust::Only(peers.iter().chain(bootstrap).copied().collect()),
        };
        let is_raft = listed.is_none();
        let record = if is_raft { None } else { self.record()? };
        let secret = self.keyring.current(config)?;
        let kept = (forgotten.unwrap_or_default(), record);
        let trust =
            TrustSet::new(local, configured, kept, Box::new(Self { is_raft, ..self })).naming(bootstrap);
        let is_public = secret.is_some_and(|secret| secret.kind() == Some(SecretKind::Public));
        Ok(if is_public { trust.with_public_secret() } else { trust })
    }
}

impl TrustStorage for TrustFiles {
    fn save_forgotten(&self, peers: &BTreeSet<PeerId>) -> io::Result<()> {
        let lines: String = peers.iter().map(|peer| format!("{peer}\n")).collect();
        replace_file(&self.forgotten, PRIVATE, lines.as_bytes())
    }

    fn save_record(&self, record: &TrustRecord) -> io::Result<()> {
        let json = Json {
            format: FORMAT,
            rows: BASE64.encode(&record.rows.encode()),
            is_accepted: record.is_accepted,
            familiar: record.familiar.as_ref().map(|peers| peers.iter().map(PeerId::to_string).collect()),
        };
        if self.is_raft { Ok(()) } else { write_json(&self.record, &json) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConfigFormat, Environment};
    use cluster_core::tables::Version;
    use std::fs;

    #[test]
    fn trust_is_read_again_and_a_damaged_file_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let [local, removed] = [(); 2].map(|()| PeerId::random());
        let open = |consensus: &str| {
            let file = folder.path().join("service.toml");
            let (config, _) =
                Config::from_text(consensus, &file, ConfigFormat::Toml, &Environment::default()).unwrap();
            TrustFiles::of(folder.path()).open(local, &config, &[])
        };
        let crdt = "[consensus.crdt]\ntrusted_peers = [\"*\"]";
        let trust = open(crdt).unwrap();
        trust.follow(&Rows::from_iter([(
            "only-listed-trusted".to_owned(),
            Version { val: vec![1], marker: (1, local) },
        )]));
        trust.set_forgotten(removed, true).unwrap();
        trust.save().unwrap();
        for (consensus, is_restricted) in [(crdt, true), ("[consensus.raft]", false)] {
            let trust = open(consensus).unwrap();
            assert_eq!((trust.is_restricted(), trust.forgotten()), (is_restricted, vec![removed]));
        }
        for file in ["trust.json", "forgotten_peers"] {
            fs::write(folder.path().join(file), "12D3KooW\n").unwrap();
            assert!(open(crdt).unwrap_err().to_string().contains(file));
        }
    }
}
