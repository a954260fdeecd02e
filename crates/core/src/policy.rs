//! Policies: named rules that say where the copies of a pin may be, and over what they are spread (reference/policies.md).

mod of_pin;
mod row;
mod selector;

pub use of_pin::{NO_POLICY, POLICY_KEY};
pub use selector::{Selector, SpreadOver};

use crate::{
    PinOptions, ReplicationFactors, ReplicationPolicy,
    tables::{DefaultPolicy, PolicyRows, Rows},
};
use std::collections::BTreeMap;

/// A peer's tags, by key.
pub type Tags = BTreeMap<String, String>;

/// The key of the tag that names a peer's site.
pub const SITE: &str = "group";

/// The value that this tag has unless the operator sets one.
pub const DEFAULT_SITE: &str = "default";

const MAX_NAME: usize = 64;
const MAX_PARTS: usize = 64;

/// What an operator demands of the holders of some pins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// The factors of its pins. Without them, each pin has its own.
    pub replication: Option<ReplicationFactors>,
    /// A holder must match one of these for each of their keys.
    pub only: Vec<Selector>,
    /// A holder must match none of these.
    pub not: Vec<Selector>,
    /// The tags to spread over, the most important first. Without any, those of `allocate_by`.
    pub spread: Vec<SpreadOver>,
}

impl Policy {
    /// Returns whether it can rule out a peer.
    pub fn is_restrictive(&self) -> bool {
        !self.only.is_empty() || !self.not.is_empty()
    }

    /// Says why a peer with these `tags` may hold none of its pins; `None` if it may.
    pub fn objection_to(&self, tags: &Tags) -> Option<String> {
        if let Some(matched) = self.not.iter().find(|selector| selector.matches(tags)) {
            return Some(format!("has {matched}"));
        }
        let is_met =
            |key: &str| self.only.iter().any(|selector| selector.key == key && selector.matches(tags));
        let key = &self.only.iter().find(|selector| !is_met(&selector.key))?.key;
        Some(tags.get(key).map_or_else(|| format!("has no tag {key}"), |value| format!("has {key}={value}")))
    }

    /// Checks that it makes sense under `name`, whatever peers there are.
    ///
    /// # Errors
    /// With a text for the operator.
    pub fn check(&self, name: &str) -> Result<(), String> {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        if !is_plain || name.is_empty() || name.len() > MAX_NAME || name == NO_POLICY {
            return Err(format!(
                "a policy's name has up to {MAX_NAME} letters, digits, \"-\" and \"_\", and is not \"{NO_POLICY}\""
            ));
        }
        if *self == Self::default() {
            return Err("a policy needs a replication, or one of only, not and spread".to_owned());
        }
        if self.only.len() + self.not.len() + self.spread.len() > MAX_PARTS {
            return Err(format!("a policy has up to {MAX_PARTS} rules"));
        }
        let is_repeated = |(place, over): &(usize, &SpreadOver)| {
            self.spread[..*place].iter().any(|earlier| earlier.key == over.key)
        };
        if let Some((_, over)) = self.spread.iter().enumerate().find(is_repeated) {
            return Err(format!("spread names {} twice", over.key));
        }
        self.replication.map_or(Ok(()), |factors| self.check_factors(factors))
    }

    /// Checks that pins with these `factors` can have the policy.
    fn check_factors(&self, factors: ReplicationFactors) -> Result<(), String> {
        let ReplicationPolicy::Between { max, .. } = factors.policy().map_err(|error| error.to_string())?
        else {
            return Err(
                "a policy chooses among the peers, so the replication cannot be -1: give a number of copies"
                    .to_owned(),
            );
        };
        match self.spread.iter().find(|over| over.at_least > max) {
            Some(over) => {
                Err(format!("spread {over} takes {} copies, and the replication is {max}", over.at_least))
            }
            None => Ok(()),
        }
    }
}

/// The policies of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policies {
    /// By name.
    pub by_name: BTreeMap<String, Policy>,
    /// The name of the one that a new pin gets unless it names another.
    pub default: Option<String>,
}

impl Policies {
    /// Reads the tables.
    pub fn of(rows: &Rows) -> Self {
        Self { by_name: rows.list::<PolicyRows>().collect(), default: rows.get::<DefaultPolicy>(&()) }
    }

    /// Looks up the policies of a pin, whose [`PinOptions::policy`] is `names`. One that does not exist is `None`.
    pub fn named<'a>(&'a self, names: &'a str) -> impl Iterator<Item = (&'a str, Option<&'a Policy>)> {
        names.split_terminator(',').map(|name| (name, self.by_name.get(name)))
    }

    /// Returns whether the policies called `names` can rule out a peer. One that does not exist may have done so.
    pub fn restrict(&self, names: &str) -> bool {
        self.named(names).any(|(_, policy)| policy.is_none_or(Policy::is_restrictive))
    }

    /// Like [`Policies::restrict`], without those that are among `own`.
    pub fn restrict_beside(&self, names: &str, own: &str) -> bool {
        let is_own = |name: &str| own.split(',').any(|other| other == name);
        names.split_terminator(',').any(|name| !is_own(name) && self.restrict(name))
    }

    /// Returns whether any policy that is not among `own` can rule out a peer.
    pub fn any_restricts_beside(&self, own: &str) -> bool {
        self.by_name.keys().any(|name| self.restrict_beside(name, own))
    }

    /// Returns the factors that the policies called `names` prescribe.
    pub fn replication(&self, names: &str) -> Option<ReplicationFactors> {
        self.named(names).filter_map(|(_, policy)| policy?.replication).reduce(ReplicationFactors::at_least)
    }

    /// Gives a request that names no policy that of the `earlier` pin, or the default one if the pin is new. So a script that
    /// pins again cannot send content abroad.
    pub fn fill_in(&self, options: &mut PinOptions, earlier: Option<&PinOptions>) {
        let inherited = earlier.map_or(self.default.as_deref(), PinOptions::policy_entry);
        if let Some(name) = inherited.filter(|_| options.policy_entry().is_none()) {
            options.set_policy(name);
        }
    }

    /// Gives a request of the operator the factors of its policy. Factors that it has from the `earlier` pin yield to those.
    ///
    /// # Errors
    /// If it asks for others.
    pub fn prescribe_factors(
        &self,
        options: &mut PinOptions,
        earlier: Option<&PinOptions>,
    ) -> Result<(), String> {
        let Some(factors) = self.replication(options.policy()) else { return Ok(()) };
        let is_inherited = earlier.is_some_and(|earlier| earlier.replication == options.replication);
        if !is_inherited && options.replication.or(factors) != factors {
            let name = options.policy();
            return Err(format!(
                "the policy {name} keeps {factors}: leave the factors out, or name another policy or \"{NO_POLICY}\""
            ));
        }
        options.replication = factors;
        Ok(())
    }

    /// Checks that the policies called `names` exist, and suit a pin with these `factors`.
    ///
    /// # Errors
    /// With a text for the user.
    pub fn check_use(&self, names: &str, factors: ReplicationFactors) -> Result<(), String> {
        self.named(names).try_for_each(|(name, policy)| {
            let policy = policy
                .ok_or_else(|| format!("there is no policy {name:?}: `cluster-ctl policy ls` lists them"))?;
            policy.check_factors(factors).map_err(|cause| format!("with the policy {name}: {cause}"))
        })
    }
}

#[cfg(test)]
mod tests;
