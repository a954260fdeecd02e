//! What `simulate placement` adds to the ordinary course: sites, capacities and policies.

mod oracle;

pub(super) use oracle::{conclude, count_pins_that_lack_peers, look};

use super::{
    model::{Machine, Setup, World},
    retiring,
    verdict::until_agreed,
};
use cluster_core::{
    ReplicationFactors,
    policy::{Policy, SITE, Tags},
    ports::add_api::AddRequest,
};
use std::sync::Arc;

/// The policy that the operator keeps changing.
const CHANGING: &str = "changing";

pub(super) fn setup(world: &World, _: u64) -> Setup {
    let ordinary = world.setup;
    Setup {
        has_sites: true,
        is_hosting: false,
        has_shards: world.chance(50),
        has_tenants: world.chance(50),
        ..ordinary
    }
}

impl Machine {
    /// Returns a number below `end` that stays the same for this machine. The end of an ID is random.
    fn feature(&self, place: usize, end: u8) -> u8 {
        self.id.to_bytes().iter().rev().nth(place).map_or(0, |byte| byte % end)
    }

    pub(super) fn tags(&self) -> Tags {
        let site = (SITE, self.feature(0, 3));
        let rack = ("rack", self.feature(1, 2));
        let disk = Some(("disk", self.feature(2, 3))).filter(|(_, kind)| *kind < 2);
        [site, rack].into_iter().chain(disk).map(|(key, value)| (key.to_owned(), value.to_string())).collect()
    }

    /// Returns whether it soon runs full. The founders do not.
    fn is_tiny(&self) -> bool {
        self.number > 2 && self.feature(3, 6) == 0
    }

    pub(super) fn capacity(&self, usual: u64) -> u64 {
        if self.is_tiny() { 1000 } else { usual << self.feature(4, 3) }
    }
}

fn some_policy(world: &World) -> Option<Policy> {
    let only: [&[&str]; 6] =
        [&[], &[], &[], &["group=0"], &["group=0", "group=1"], &["disk=0", "disk=1", "rack=1"]];
    let not: [&[&str]; 4] = [&[], &[], &["group=2"], &["disk=0"]];
    let spread: [&[&str]; 5] = [&[], &[], &["group=2"], &["group", "rack"], &["rack"]];
    let factors = world.pick([None, None, Some((1, 2)), Some((2, 2)), Some((2, 3))])?;
    Some(Policy {
        replication: factors.map(|(min, max)| ReplicationFactors { min, max }),
        only: world.pick(only)?.iter().flat_map(|text| text.parse()).collect(),
        not: world.pick(not)?.iter().flat_map(|text| text.parse()).collect(),
        spread: world.pick(spread)?.iter().flat_map(|text| text.parse()).collect(),
    })
}

/// Tries random rules until the cluster can meet some.
async fn set_policy(world: &World, name: &'static str) -> Option<Policy> {
    for _ in 0..10 {
        let policy = some_policy(world)?;
        let sent = policy.clone();
        let writer = world.joined_writer()?;
        if writer
            .command(async move |api| api.placement()?.set_policy(name.to_owned(), sent, false).await)
            .await?
            .is_ok()
        {
            world.note("policies", format_args!("{name} on {writer}: {policy:?}"));
            return Some(policy);
        }
    }
    None
}

/// Makes the cluster large enough for sites, and gives it its policies.
pub(super) async fn begin(world: &Arc<World>) {
    for _ in 0..2 {
        retiring::invite(world.clone()).await;
    }
    until_agreed(world, 30).await;
    for machine in world.members() {
        world.say(format_args!("{machine} has {:?}", machine.tags()));
    }
    for name in ["first", "second"] {
        let policy = set_policy(world, name).await;
        world.promises.lock().policies.extend(policy.map(|policy| (name.to_owned(), policy)));
    }
    change_policy(world).await;
    until_agreed(world, 30).await;
}

pub(super) async fn change_policy(world: &World) {
    set_policy(world, CHANGING).await;
}

/// Gives most uploads of the operator a policy. Returns it if it never changes.
pub(super) fn give_policy(world: &World, request: &mut AddRequest) -> Option<Policy> {
    if !world.setup.has_sites || request.by.tenant.is_some() || world.chance(25) {
        return None;
    }
    let fixed = world.promises.lock().policies.clone();
    let name = world.pick(fixed.keys().map(String::as_str).chain([CHANGING]))?;
    let policy = fixed.get(name).cloned();
    request.pin.set_policy(name);
    if policy.as_ref().is_some_and(|policy| policy.replication.is_some()) {
        request.pin.replication = ReplicationFactors::default();
    }
    policy
}
