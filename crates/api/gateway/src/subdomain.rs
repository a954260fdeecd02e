//! Gives each root an origin of its own: `<root>.ipfs.<host>` or `<root>.ipns.<host>`.

use crate::{
    address::{Address, Host, MAX_LABEL, Origin, Root, Route},
    error::GatewayError,
    url_path::rest_of_url,
};
use cid::multibase::{self, Base};
use cluster_ipns::IpnsName;
use cluster_unixfs::LongCid;
use http::{StatusCode, request::Parts};

/// The parts of a host that names a root.
pub(crate) struct Subdomain<'a> {
    label: &'a str,
    namespace: &'static str,
    /// The rest of the host, with its port.
    gateway: &'a str,
}

pub(crate) fn is_listed(name: &str, hosts: &[String]) -> bool {
    hosts.iter().any(|host| host.eq_ignore_ascii_case(name))
}

pub(crate) fn split<'a>(host: &Host<'a>, hosts: &[String]) -> Option<Subdomain<'a>> {
    let lower = host.name.to_ascii_lowercase();
    hosts.iter().find_map(|gateway| {
        let front = lower.strip_suffix(&gateway.to_ascii_lowercase())?;
        let (label, namespace) = front.strip_suffix('.')?.rsplit_once('.')?;
        let namespace = ["ipfs", "ipns"].into_iter().find(|known| *known == namespace)?;
        Some(Subdomain { label: &host.name[..label.len()], namespace, gateway: &host.whole[front.len()..] })
    })
}

impl Subdomain<'_> {
    pub(crate) fn route(&self, head: &Parts, names: Vec<Vec<u8>>) -> Result<Route, GatewayError> {
        let lower = self.label.to_ascii_lowercase();
        let root = Root::read(self.namespace, self.label).or_else(|_| Root::read(self.namespace, &lower))?;
        // A CID can be written in many ways, and each would be another origin.
        if !matches!(root, Root::Name(IpnsName::Domain(_))) && label(&root)? != lower {
            return redirect(head, &root, self.gateway, &names);
        }
        Ok(Route::Content(Address { origin: Origin::Subdomain(self.gateway.to_owned()), root, names }.into()))
    }
}

/// Sends the client to the subdomain of `root`.
pub(crate) fn redirect(
    head: &Parts,
    root: &Root,
    gateway: &str,
    names: &[Vec<u8>],
) -> Result<Route, GatewayError> {
    let is_secure = head.headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    let scheme = if is_secure { "https" } else { "http" };
    let rest = rest_of_url(head, names);
    let label = label(root)?;
    let namespace = root.namespace();
    let rest = rest.strip_prefix('/').unwrap_or(&rest);
    Ok(Route::Redirect(
        StatusCode::MOVED_PERMANENTLY,
        format!("{scheme}://{label}.{namespace}.{gateway}/{rest}"),
    ))
}

/// Writes a root as one label, because a certificate for `*.ipns.<host>` covers no more.
fn label(root: &Root) -> Result<String, GatewayError> {
    let (what, label) = match root {
        Root::Cid(cid) => {
            let bytes = LongCid::new_v1(cid.codec(), *cid.hash()).to_bytes();
            let usual =
                Some(multibase::encode(Base::Base32Lower, &bytes)).filter(|text| text.len() <= MAX_LABEL);
            ("CID", usual.unwrap_or_else(|| multibase::encode(Base::Base36Lower, &bytes)))
        }
        Root::Name(name) => ("name", name.to_string().replace('-', "--").replace('.', "-")),
    };
    if label.len() <= MAX_LABEL { Ok(label) } else { Err(GatewayError::Label { what, label }) }
}
