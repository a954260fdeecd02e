//! Values as dag-jose: a signed or encrypted message of JOSE, stored as dag-cbor with bytes in place of base64.

use super::{Entries, Node, ValueError, remove};
use crate::node::read_cid;
use cid::multibase::Base;

const UNFIT: ValueError =
    ValueError::Unfit("dag-jose takes a JWE, or a JWS of a CID, in the general serialization");

/// Turns what is stored into what users see.
pub(super) fn shown(node: Node) -> Result<Node, ValueError> {
    let Node::Map(mut entries) = stored(node)? else { return Err(UNFIT) };
    let link = signed(&entries);
    convert(&mut entries, &|bytes| Node::Text(Base::Base64Url.encode(bytes).into_bytes()))?;
    entries.extend(link.map(|link| ("link".into(), link)));
    Ok(Node::Map(entries))
}

/// Turns what users see into what is stored.
pub(super) fn stored(node: Node) -> Result<Node, ValueError> {
    let Node::Map(mut entries) = node else { return Err(UNFIT) };
    let link = remove(&mut entries, "link");
    convert(&mut entries, &Node::Bytes)?;
    let signed = signed(&entries);
    let allowed: &[&str] = match signed {
        Some(_) => &["payload", "signatures"],
        None => &["ciphertext", "aad", "iv", "protected", "recipients", "tag", "unprotected"],
    };
    let is_valid = (link.is_none() || link == signed)
        && entries.iter().any(|(key, _)| key == allowed[0].as_bytes())
        && entries.iter().all(|(key, _)| allowed.iter().any(|name| key == name.as_bytes()));
    if is_valid { Ok(Node::Map(entries)) } else { Err(UNFIT) }
}

fn signed(entries: &Entries) -> Option<Node> {
    let (_, Node::Bytes(payload)) = entries.iter().find(|(key, _)| key == b"payload")? else { return None };
    Some(Node::Link(read_cid(payload)?.into()))
}

/// Gives each binary field another form.
fn convert(entries: &mut Entries, form: &dyn Fn(Vec<u8>) -> Node) -> Result<(), ValueError> {
    for (key, value) in entries {
        match (&key[..], &mut *value) {
            (b"header" | b"unprotected", _) => {}
            (b"signatures" | b"recipients", Node::List(parties)) => {
                for party in parties {
                    let Node::Map(entries) = party else { return Err(UNFIT) };
                    convert(entries, form)?;
                }
            }
            (_, Node::Bytes(bytes)) => *value = form(std::mem::take(bytes)),
            (_, Node::Text(text)) => {
                *value = form(Base::Base64Url.decode(String::from_utf8_lossy(text)).or(Err(UNFIT))?)
            }
            _ => return Err(UNFIT),
        }
    }
    Ok(())
}
