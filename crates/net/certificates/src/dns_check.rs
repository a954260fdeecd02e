//! Looks whether the authority has a chance to find these peers under a name. Its failed checks count against a limit.

use crate::{Certificates, OtherPeers, certificates::Slot, order_error::OrderError};
use cluster_runtime::{now, random};
use reqwest::redirect::Policy;
use std::{net::IpAddr, time::Duration};
use tokio::{net::lookup_host, time::timeout};

const LIMIT: Duration = Duration::from_secs(10);

impl Certificates {
    /// Silence on port 80 proves nothing: many routers do not let a machine reach its own public address.
    pub(crate) async fn check_dns(&self, slot: &Slot, others: &dyn OtherPeers) -> Result<(), OrderError> {
        let name = slot.subject.0[0].as_str();
        if slot.subject.is_of_ips() || self.config.dns_command_for(name).is_some() {
            return Ok(());
        }
        let mut addresses =
            Vec::from_iter(timeout(LIMIT, lookup_host((name, 80))).await.into_iter().flatten().flatten());
        // A tenant's domain must not lead the probe to a metadata service.
        addresses
            .retain(|address| !matches!(address.ip().to_canonical(), IpAddr::V4(ip) if ip.is_link_local()));
        if addresses.is_empty() {
            return Err(OrderError::NoAddress);
        }
        // Other routers answer by themselves. So a user can overrule the probe, and so does a certificate.
        let is_forced = std::mem::take(&mut slot.state.lock().is_forced);
        if is_forced || slot.certificate().is_some_and(|it| it.validity.until > now()) {
            return Ok(());
        }

        let token = format!("probe{:x}", random());
        self.share_challenge(slot, others, &token, &token).await;
        cluster_runtime::choose_tls_cryptography();
        let client =
            reqwest::Client::builder().no_proxy().tls_certs_only([]).redirect(Policy::none()).timeout(LIMIT);
        let Ok(client) =
            client.user_agent(cluster_runtime::USER_AGENT).resolve_to_addrs(name, &addresses).build()
        else {
            return Ok(());
        };
        let Ok(mut response) =
            client.get(format!("http://{name}/.well-known/acme-challenge/{token}")).send().await
        else {
            return Ok(());
        };
        if response.chunk().await.ok().flatten().is_some_and(|body| body == token) {
            Ok(())
        } else {
            Err(OrderError::OtherServer)
        }
    }
}
