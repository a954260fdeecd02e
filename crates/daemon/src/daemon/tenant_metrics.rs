//! Prometheus metrics of what each tenant uses (reference/observability.md#metrics). A job refreshes them, because there may be
//! thousands of tenants.

use cluster_core::ports::{ClusterApi, tenant_api::Account};
use cluster_runtime::{delay_after, round};
use prometheus::{GaugeVec, Opts, Registry};
use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

type Read = fn(&Account) -> Option<u64>;

const GAUGES: [(&str, &str, Read); 5] = [
    ("pins", "Pins of the tenant", |account| Some(account.usage.pins)),
    ("bytes", "Bytes of its distinct CIDs", |account| Some(account.usage.bytes)),
    ("bytes_with_copies", "These bytes times the copies that it asks for", |account| {
        Some(account.usage.bytes_with_copies)
    }),
    ("max_pins", "Its quota of pins, if it has one", |account| account.tenant.quota.max_pins),
    ("max_bytes", "Its quota of bytes, if it has one", |account| account.tenant.quota.max_bytes),
];

/// Runs the job.
pub(super) async fn run(registry: Registry, api: Arc<ClusterApi>, interval: Duration) {
    let register = |(name, help, read): (&str, &str, Read)| {
        let gauge = GaugeVec::new(Opts::new(format!("ipfscluster_tenant_{name}"), help), &["tenant"]).ok()?;
        registry.register(Box::new(gauge.clone())).ok().map(|()| (gauge, read, BTreeSet::new()))
    };
    let mut gauges = Vec::from_iter(GAUGES.into_iter().filter_map(register));
    let Ok(tenants) = api.tenants() else { return };
    loop {
        let began = Instant::now();
        if let Ok(accounts) = round(tenants.accounts(None)).await {
            for (gauge, read, names) in &mut gauges {
                let mut gone = std::mem::take(names);
                for (name, value) in
                    accounts.iter().filter_map(|account| Some((&account.name, read(account)?)))
                {
                    gauge.with_label_values(&[name.as_str()]).set(value as f64);
                    gone.remove(name);
                    names.insert(name.clone());
                }
                gone.iter().for_each(|name| _ = gauge.remove_label_values(&[name.as_str()]));
            }
        }
        tokio::time::sleep(delay_after(began, interval)).await;
    }
}
