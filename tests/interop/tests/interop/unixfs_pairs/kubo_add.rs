//! Imports a test case (a pair of content and options) through Kubo's RPC API.

use crate::unixfs_pairs::{
    Imported,
    pair::{Content, Pair},
};
use cluster_testkit::kubo::Kubo;
use cluster_unixfs::{Attributes, car::CarReader};
use http_body_util::BodyExt as _;
use reqwest::{
    Client, Response,
    multipart::{Form, Part},
};

pub(crate) struct KuboApi {
    client: Client,
    base: String,
}

impl KuboApi {
    pub(crate) fn new(kubo: &Kubo) -> Self {
        cluster_runtime::choose_tls_cryptography();
        let port = kubo.api().rsplit('/').next().unwrap();
        Self { client: Client::new(), base: format!("http://127.0.0.1:{port}/api/v0") }
    }

    /// Adds the content and reads back every block. On failure, returns Kubo's error message.
    pub(crate) async fn import(&self, pair: &Pair) -> Result<Imported, String> {
        let request = self.client.post(format!("{}/add", self.base)).query(&query(pair));
        let request = request.header("te", "trailers").multipart(form(pair));
        let text = answer(request.send().await.unwrap()).await?;
        let mut imported = Imported::default();
        for line in text.lines() {
            let line: serde_json::Value = serde_json::from_str(line).unwrap();
            if let Some(error) = line["Message"].as_str() {
                return Err(error.to_owned());
            }
            let text = |field: &str| line[field].as_str().unwrap_or_default().to_owned();
            imported.lines.push((text("Name"), text("Hash"), text("Size").parse().unwrap()));
        }
        let root = imported.lines.last().unwrap().1.clone();
        let export = self.client.post(format!("{}/dag/export", self.base));
        let export = export.query(&[("arg", root.as_str()), ("progress", "false")]).send().await.unwrap();
        let mut car = CarReader::new(3 << 20);
        car.push(&export.bytes().await.unwrap());
        while let Some(block) = car.next_block().unwrap() {
            imported.blocks.insert(block.cid.to_string(), block.data.to_vec());
        }
        car.finish().unwrap();
        Ok(imported)
    }
}

/// Reads a response body. Also checks the trailers, where Kubo reports errors that occur mid-response.
async fn answer(response: Response) -> Result<String, String> {
    let is_good = response.status().is_success();
    let body = http::Response::<reqwest::Body>::from(response).into_body().collect().await.unwrap();
    if let Some(error) = body.trailers().and_then(|trailers| trailers.get("x-stream-error")) {
        return Err(error.to_str().unwrap().to_owned());
    }
    let text = String::from_utf8(body.to_bytes().to_vec()).unwrap();
    if is_good {
        return Ok(text);
    }
    let error: serde_json::Value = serde_json::from_str(&text).unwrap_or(text.into());
    Err(error["Message"].as_str().map_or_else(|| error.to_string(), str::to_owned))
}

fn query(pair: &Pair) -> Vec<(&'static str, String)> {
    let flags = &pair.flags;
    let mut query = vec![
        ("pin", "false".to_owned()),
        ("progress", "false".to_owned()),
        ("trickle", flags.trickle.to_string()),
        ("empty-dirs", (!flags.skip_empty_dirs).to_string()),
        ("wrap-with-directory", pair.wrap.to_string()),
        ("preserve-mode", pair.preserve.to_string()),
        ("preserve-mtime", pair.preserve.to_string()),
    ];
    let mut add = |name, value: Option<String>| query.extend(value.map(|value| (name, value)));
    add("cid-version", flags.cid_version.map(|version| version.to_string()));
    add("hash", flags.hash.clone());
    add("raw-leaves", flags.raw_leaves.map(|raw| raw.to_string()));
    add("chunker", flags.chunker.clone());
    add("max-file-links", flags.max_file_links.map(|links| links.to_string()));
    add("max-directory-links", flags.max_directory_links.map(|links| links.to_string()));
    add("max-hamt-fanout", flags.max_hamt_fanout.map(|fanout| fanout.to_string()));
    add("inline", flags.inline.map(|_| "true".to_owned()));
    add("inline-limit", flags.inline.map(|limit| limit.to_string()));
    add("mode", pair.attributes.mode.map(|mode| format!("0{mode:o}")));
    add("mtime", pair.attributes.mtime.map(|mtime| mtime.seconds.to_string()));
    add("mtime-nsecs", pair.attributes.mtime.map(|mtime| mtime.nanos.to_string()));
    query
}

fn form(pair: &Pair) -> Form {
    let mut form = Form::new().percent_encode_noop();
    for entry in &pair.entries {
        let (bytes, kind) = match &entry.content {
            Content::File(bytes) => (bytes.clone(), "application/octet-stream"),
            Content::Symlink(target) => (target.clone().into_bytes(), "application/symlink"),
            Content::Folder => (Vec::new(), "application/x-directory"),
        };
        let path: String = entry.path.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let part = Part::bytes(bytes).file_name(path).mime_str(kind).unwrap();
        // Go's `os.FileMode` encodes the file type as well as the permissions.
        let kind = match entry.content {
            Content::File(_) => 0,
            Content::Symlink(_) => 1 << 27,
            Content::Folder => 1 << 31,
        };
        form = form.part(format!("file{}", own(entry.attributes, kind)), part);
    }
    form
}

/// Formats an entry's mode and mtime as Kubo's clients send them.
fn own(attributes: Attributes, kind: u32) -> String {
    let mode = attributes.mode.map(|mode| format!("mode=0{:o}", mode | kind));
    let mtime = attributes.mtime.map(|mtime| format!("mtime={}&mtime-nsecs={}", mtime.seconds, mtime.nanos));
    let both: Vec<String> = mode.into_iter().chain(mtime).collect();
    format!("?{}", both.join("&"))
}
