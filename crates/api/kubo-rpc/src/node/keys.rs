//! `key/gen`, `key/import`, `key/list`, `key/rename` and `key/rm`.

use super::{
    error::{CallError, NamingError},
    keyring::{Keyring, SELF},
    multicodec::LIBP2P_KEY,
    output::Output,
    request::Request,
};
use crate::{cid_base::base_named, error::ProxyError, piped_arguments};
use cid::multibase::{self, Base};
use cluster_api_types::kubo::keys::{Key, KeyList, RenamedKey};
use cluster_core::{
    Cid,
    access::Scopes,
    naming::Secret,
    ports::name_api::{NameRef, NameReport},
};
use cluster_ipns::key_file;

/// The option `ipns-base`. Without a base, a key is written as a peer ID.
struct KeyBase(Option<Base>);

impl KeyBase {
    fn of(request: &Request) -> Result<Self, CallError> {
        Ok(Self(match request.arguments.text(&["ipns-base"]).unwrap_or("base36") {
            "b58mh" | "v0" => None,
            name => Some(base_named(name)?),
        }))
    }

    fn describe(&self, report: NameReport) -> Key {
        let id = report.name.key.map(|key| match self.0 {
            Some(base) => multibase::encode(base, Cid::new_v1(LIBP2P_KEY, key.into()).to_bytes()),
            None => key.to_string(),
        });
        Key { name: report.called, id: id.unwrap_or_default() }
    }
}

fn to_change(request: &Request) -> Result<(Keyring<'_>, KeyBase), CallError> {
    let keys = Keyring::of(request)?;
    keys.check(&[Scopes::ADMIN], "change keys")?;
    Ok((keys, KeyBase::of(request)?))
}

fn other_than_self(name: Option<String>, verb: &'static str) -> Result<String, CallError> {
    let name = name.ok_or(ProxyError::Missing { name: "name" })?;
    if name == SELF { Err(NamingError::OwnKey(verb).into()) } else { Ok(name) }
}

async fn unused_name(
    request: &Request,
    keys: &Keyring<'_>,
    verb: &'static str,
) -> Result<NameRef, CallError> {
    let text = other_than_self(request.arguments.plain().into_iter().next(), verb)?;
    match keys.find(&text).await? {
        Some(_) => Err(NamingError::Exists(text).into()),
        None => Ok(keys.name(&text)?),
    }
}

pub(super) async fn generate(request: Request) -> Result<Output, CallError> {
    let (keys, base) = to_change(&request)?;
    let name = unused_name(&request, &keys, "create").await?;
    let bits = request.arguments.number(&["size", "s"])?.filter(|bits| *bits != -1);
    let secret = match request.arguments.text(&["type", "t"]).unwrap_or("ed25519") {
        "ed25519" | "secp256k1" if bits.is_some_and(|bits| bits != 256) => {
            return Err(CallError::Usage("invalid key size: keys of this type are always 256 bits"));
        }
        "ed25519" => key_file::generate(),
        "secp256k1" => key_file::generate_secp256k1(),
        "rsa" => {
            let wrong_size = CallError::Usage("the size of an RSA key must be 2048, 3072 or 4096");
            request
                .node
                .compute(usize::MAX, move || key_file::generate_rsa(bits.unwrap_or(2048)).ok_or(wrong_size))
                .await?
        }
        other => return Err(NamingError::Unrecognized("key type", other.to_owned()).into()),
    };
    let made = base.describe(keys.names.create(name, secret).await?);
    keys.audit(format!("key gen {}", made.name)).map(|()| Output::object(&made))
}

pub(super) async fn import(request: Request) -> Result<Output, CallError> {
    let (keys, base) = to_change(&request)?;
    let mut file = Secret(piped_arguments::parts(&request.head, request.take_body()).await?);
    let name = unused_name(&request, &keys, "import").await?;
    match request.arguments.text(&["format", "f"]) {
        None | Some("libp2p-protobuf-cleartext" | "pem-pkcs8-cleartext") => {}
        Some(other) => return Err(NamingError::Unrecognized("import format", other.to_owned()).into()),
    }
    file.0.pop().ok_or(ProxyError::Missing { name: "key" })?;
    let secret = key_file::read(&file.0).map_err(NamingError::Key)?;
    let is_unusual = key_file::keypair(&secret).is_ok_and(|key| key.try_into_ecdsa().is_ok());
    if !request.is_on(&["allow-any-key-type"])? && is_unusual {
        return Err(CallError::Usage("an ECDSA key is imported only with --allow-any-key-type"));
    }
    // First, because the key stays if the client leaves during the lookup.
    keys.audit(format!("key import {}", name.label))?;
    Ok(Output::object(&base.describe(keys.names.import(name, secret, 0).await?)))
}

pub(super) async fn list(request: Request) -> Result<Output, CallError> {
    let keys = Keyring::of(&request)?;
    let base = KeyBase::of(&request)?;
    keys.check(&[Scopes::READ], "list keys")?;
    // Programs count on `self`. Where it cannot be made, as on a follower, the other keys are still listed.
    if keys.check(&[Scopes::PIN, Scopes::UNPIN], "make a name").is_ok() && keys.find(SELF).await?.is_none() {
        let name = keys.name(SELF)?;
        if keys.names.create(name, key_file::generate()).await.is_ok() {
            keys.audit(format!("key gen {SELF}"))?;
        }
    }
    let mut keys = Vec::from_iter(keys.all().await?.into_iter().map(|report| base.describe(report)));
    keys.sort_by_cached_key(|key| (key.name != SELF, key.name.clone()));
    Ok(Output::object(&KeyList { keys }))
}

pub(super) async fn rename(request: Request) -> Result<Output, CallError> {
    let (keys, base) = to_change(&request)?;
    let mut names = request.arguments.plain().into_iter();
    let was = other_than_self(names.next(), "rename")?;
    let now =
        other_than_self(Some(names.next().ok_or(ProxyError::Missing { name: "newName" })?), "overwrite")?;
    let report = keys.existing(&was).await?;
    let new = keys.name(&now)?;
    let mut overwrite = false;
    if was != now {
        if new.label.as_str() != now || new.label == report.name.label {
            return Err(CallError::invalid("new name", &now));
        }
        overwrite = keys.find(&now).await?.is_some();
        if overwrite {
            if !request.is_on(&["force", "f"])? {
                return Err(CallError::Usage("key by that name already exists, refusing to overwrite"));
            }
            keys.audit(format!("key rm {now}"))?;
            keys.names.remove(new.clone(), keys.by.clone()).await?;
        }
        keys.audit(format!("key rename {was} {now}"))?;
        keys.names.rename(keys.name(&was)?, new.label).await?;
    }
    Ok(Output::object(&RenamedKey { was, now, id: base.describe(report).id, overwrite }))
}

pub(super) async fn remove(request: Request) -> Result<Output, CallError> {
    let (keys, base) = to_change(&request)?;
    let mut removed = Vec::new();
    for name in request.all("name").await? {
        let name = other_than_self(Some(name), "remove")?;
        removed.push(base.describe(keys.existing(&name).await?));
        keys.audit(format!("key rm {name}"))?;
        keys.names.remove(keys.name(&name)?, keys.by.clone()).await?;
    }
    Ok(Output::object(&KeyList { keys: removed }))
}
