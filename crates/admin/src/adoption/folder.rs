//! Reads what only Kubo's folder has: its address, its private keys, and its last records. Nothing is written or locked.

use super::error::{AdoptError, if_there};
use crate::kubo_setup::KuboSetup;
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_core::{PeerId, UnixMillis, inventory::is_published_by_ipfs_init, naming::Secret};
use cluster_ipns::IpnsName;
use cluster_ipns::{IpnsRecord, key_file, level_db};
use cluster_kubo::{ApiSecret, Kubo, KuboConfig};
use data_encoding::{BASE32_NOPAD, BASE64};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// How often the datastore is read while Kubo merges its files, and the pause between.
const ATTEMPTS: usize = 5;
const DELAY: Duration = Duration::from_millis(500);

const GATEWAY_LIMIT: Duration = Duration::from_secs(10);

pub(super) struct KuboFolder {
    path: PathBuf,
    config: Value,
    pub(super) id: PeerId,
    /// `None` if the cluster cannot use the key of that ID.
    pub(super) secret: Option<Secret>,
}

#[derive(PartialEq)]
pub(super) struct Key {
    pub(super) name: String,
    /// `None` if the file has no key that the cluster can use.
    pub(super) pair: Option<(PeerId, Secret)>,
    pub(super) last: Last,
}

/// What a key has published last.
#[derive(PartialEq)]
pub(super) enum Last {
    Nothing,
    /// It has no valid record, and expired ones cannot be read.
    Unknown,
    Record {
        /// `None` if Kubo has only told the path.
        sequence: Option<u64>,
        path: String,
    },
}

impl KuboFolder {
    pub(super) fn open(path: &Path) -> Result<Self, AdoptError> {
        let file = path.join("config");
        let config: Value =
            serde_json::from_slice(&fs::read(&file).map_err(AdoptError::at(&file))?).unwrap_or_default();
        let pair = config["Identity"]["PrivKey"]
            .as_str()
            .and_then(|text| pair_in(BASE64.decode(text.as_bytes()).ok()?));
        let id = config["Identity"]["PeerID"]
            .as_str()
            .and_then(IpnsName::key)
            .ok_or(AdoptError::Unreadable(file, "Identity.PeerID"))?;
        let secret = pair.filter(|(own, _)| *own == id).map(|(_, secret)| secret);
        Ok(Self { path: path.to_owned(), config, id, secret })
    }

    pub(super) fn setup(&self) -> KuboSetup<'_> {
        KuboSetup { config: &self.config, folder: Some(&self.path) }
    }

    pub(super) async fn connect(&self, given: Option<&str>) -> Result<Kubo, AdoptError> {
        let noted = fs::read_to_string(self.path.join("api")).unwrap_or_default();
        let address = given.unwrap_or(noted.trim());
        let node = match address.strip_prefix("/unix") {
            Some(path) => Some(multiaddr::Protocol::Unix(path.into()).into()),
            None => address.parse().ok().filter(|_| !address.is_empty()),
        };
        let kubo = Kubo::new(KuboConfig {
            api_secret: self.api_secret(),
            ..KuboConfig::new(node.ok_or(AdoptError::NotRunning)?)
        })?;
        let [id, agent] = kubo.id_and_agent().await?;
        // The proxy may have Kubo's port and ID by now, and would vouch for itself.
        if id != self.id.to_string() || agent.starts_with("cluster-service") {
            return Err(AdoptError::OtherProgram(address.to_owned()));
        }
        Ok(kubo)
    }

    fn api_secret(&self) -> Option<ApiSecret> {
        let may_do_all = |user: &&Value| {
            user["AllowedPaths"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .any(|path| "/api/v0/".starts_with(path))
        };
        ApiSecret::parse(
            self.config["API"]["Authorizations"].as_object()?.values().find(may_do_all)?["AuthSecret"]
                .as_str()?,
        )
        .ok()
    }

    /// Lists `self` and the keys of the keystore.
    pub(super) async fn keys(&self, kubo: &Kubo) -> Result<Vec<Key>, AdoptError> {
        let mut keys = vec![Key {
            name: "self".to_owned(),
            pair: Some(self.id).zip(self.secret.clone()),
            last: Last::Nothing,
        }];
        for path in files_in(&self.path.join("keystore"))? {
            let file = path.file_name().unwrap_or_default().to_string_lossy();
            // Old Kubos called the file as the key, which could not begin with a dot.
            if !file.starts_with('.') {
                let decoded = file
                    .strip_prefix("key_")
                    .and_then(|name| BASE32_NOPAD.decode(name.to_uppercase().as_bytes()).ok());
                let name =
                    String::from_utf8_lossy(decoded.as_deref().unwrap_or(file.as_bytes())).into_owned();
                keys.push(Key {
                    name,
                    pair: pair_in(fs::read(&path).map_err(AdoptError::at(&path))?),
                    last: Last::Nothing,
                });
            }
        }
        let records = self.records().await?;
        for key in &mut keys {
            let Some((id, _)) = key.pair else { continue };
            let stored =
                IpnsRecord::newest(records.iter().flatten().filter(|record| record.name() == id).cloned());
            let path = match kubo.published_path(id).await {
                // A denylist may forbid the name.
                Err(IpfsError::Api { .. }) => None,
                told => told?,
            };
            let served = if path.is_some() { self.served_record(kubo, id).await } else { None };
            key.last = match (IpnsRecord::newest(stored.into_iter().chain(served)), path) {
                (Some(record), _) => {
                    Last::Record { sequence: Some(record.sequence()), path: record.value().to_owned() }
                }
                (None, Some(path)) => Last::Record { sequence: None, path },
                (None, None) if records.is_some() => Last::Nothing,
                (None, None) => Last::Unknown,
            };
            // Without the number, the key may have been used, and its next record must outrank any other.
            if let Last::Record { sequence: sequence @ Some(_), path } = &key.last
                && id == self.id
                && is_published_by_ipfs_init(path, *sequence)
            {
                key.last = Last::Nothing;
            }
        }
        Ok(keys)
    }

    /// A Kubo that runs offline gives a record only through its gateway.
    async fn served_record(&self, kubo: &Kubo, id: PeerId) -> Option<IpnsRecord> {
        let mut bytes = kubo.stored_record(id).await;
        if bytes.is_none() {
            let gateway = fs::read_to_string(self.path.join("gateway")).ok()?;
            let client = reqwest::Client::builder()
                .no_proxy()
                .tls_certs_only([])
                .timeout(GATEWAY_LIMIT)
                .build()
                .ok()?;
            let url = format!("{}/ipns/{}?format=ipns-record", gateway.trim(), IpnsName::Key(id));
            bytes = client.get(url).send().await.ok()?.bytes().await.ok();
        }
        IpnsRecord::verify(id, &bytes?, UnixMillis(0)).ok()
    }

    /// Returns the records in the datastore; `None` unless that is a LevelDB.
    async fn records(&self) -> Result<Option<Vec<IpnsRecord>>, AdoptError> {
        let Some(folder) = level_db_in(&self.config["Datastore"]["Spec"]).map(|path| self.path.join(path))
        else {
            return Ok(None);
        };
        for _ in 0..ATTEMPTS {
            if let Some(records) = records_in(&folder)? {
                return Ok(Some(records));
            }
            tokio::time::sleep(DELAY).await;
        }
        Ok(None)
    }
}

fn pair_in(file: Vec<u8>) -> Option<(PeerId, Secret)> {
    let secret = key_file::read(&Secret(file).0).ok()?;
    Some((key_file::signer(&secret).ok()?.public().to_peer_id(), secret))
}

fn files_in(folder: &Path) -> Result<Vec<PathBuf>, AdoptError> {
    let listed = fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| entry.map(|entry| entry.path())).collect());
    let mut files: Vec<PathBuf> = if_there(folder, listed)?.unwrap_or_default();
    files.retain(|path| !path.is_dir());
    files.sort();
    Ok(files)
}

fn level_db_in(spec: &Value) -> Option<&str> {
    match spec["type"].as_str()? {
        "levelds" => spec["path"].as_str(),
        "mount" => level_db_in(spec["mounts"].as_array()?.iter().find(|mount| mount["mountpoint"] == "/")?),
        _ => level_db_in(&spec["child"]),
    }
}

/// Returns `None` if a file has vanished or is unfinished.
fn records_in(folder: &Path) -> Result<Option<Vec<IpnsRecord>>, AdoptError> {
    let mut records: Option<Vec<_>> = None;
    for path in files_in(folder)? {
        let read = || if_there(&path, fs::read(&path));
        let found = match path.extension().and_then(|ending| ending.to_str()) {
            Some("log") => read()?.map(|file| level_db::records_in_log(&file)),
            Some("ldb" | "sst") => read()?.and_then(|file| level_db::records_in_table(&file)),
            _ => continue,
        };
        let Some(found) = found else { return Ok(None) };
        records.get_or_insert_default().extend(found);
    }
    Ok(records)
}
