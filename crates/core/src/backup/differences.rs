//! Compares the rows of two backups in one pass, in constant memory (reference/backup.md#comparing).

use super::part_of;
use crate::{
    Cid, Pin, PinKey, UnixMillis,
    pinset::removed,
    ports::datastore::{Row, Tree},
    shards::index::record_in,
    tables::{
        self, Claims, Floor, Names, Records, Seals, ShardRecords, Spec, Table, Tenants, Tokens, Version,
    },
};
use serde::Serialize;
use std::{cmp::Ordering, collections::BTreeMap};

/// So many of the missing rows are named.
const MAX_EXAMPLES: usize = 10;

/// How the things of one kind in a later state differ from those in a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Only the later state has them.
    pub added: u64,
    /// Both have them, in different versions.
    pub changed: u64,
    /// They were removed, or have expired.
    pub removed: u64,
    /// The later state lacks them or their newest version, and has no record of a removal.
    pub missing: u64,
}

/// How a later state differs from a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Differences {
    /// The stored pins, among which each shard is one. Only its claim, which comes later, would tell it from the others.
    pub pins: Counts,
    /// The sharded roots.
    pub roots: Counts,
    /// The tenants.
    pub tenants: Counts,
    /// The tokens.
    pub tokens: Counts,
    /// The claims, except those of shards.
    pub claims: Counts,
    /// The names with their keys.
    pub names: Counts,
    /// The rows of the other tables, such as trust, takedowns and settings.
    pub other: Counts,
    /// The first that are missing: sharded roots, then CIDs and names of rows.
    pub missing_examples: Vec<String>,
    /// Whether the rows leave open if some difference is a later decision.
    #[serde(skip)]
    has_doubt: bool,
    /// Whether either state has the record of a sharded root or upload.
    #[serde(skip)]
    has_shards: bool,
}

#[derive(Clone, Copy)]
enum Difference {
    Added,
    Changed,
    Removed,
    Missing,
}

impl Differences {
    /// Compares the rows of a `backup` from the time `taken` with those of a `later` one from the time `later_taken`. It reads
    /// `backup` to its end.
    /// `later_again` has the same rows as `later`: the records of removals come last, so they need a reader of their own.
    ///
    /// # Errors
    /// The first error of any of them.
    pub fn between<E, Later: Iterator<Item = Result<(Tree, Row), E>>>(
        backup: impl Iterator<Item = Result<(Tree, Row), E>>,
        taken: UnixMillis,
        later_taken: UnixMillis,
        later: Later,
        later_again: Later,
    ) -> Result<Self, E> {
        let mut found = Self::default();
        let mut old = Ahead::new(backup)?;
        let mut new = Ahead::new(later)?;
        let mut removals =
            Removals { rows: Ahead::new(later_again)?, floors: BTreeMap::new(), taken, later_taken };
        loop {
            let order = match (old.place(), new.place()) {
                (None, None) => return Ok(found),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(old), Some(new)) => old.cmp(&new),
            };
            let before = if order.is_le() { old.take()? } else { None };
            let after = if order.is_ge() { new.take()? } else { None };
            let Some((tree, (key, _))) = before.as_ref().or(after.as_ref()) else { continue };
            let values = [&before, &after].map(|row| row.as_ref().map(|(_, (_, value))| value.as_slice()));
            match tree {
                Tree::Pins => found.compare_pin(key, values, &mut removals)?,
                Tree::Tables => found.compare_table_row(key, values, &mut removals)?,
                _ => {}
            }
        }
    }

    /// Lists the counts with the names of their kinds.
    pub fn by_kind(&self) -> [(&'static str, Counts); 7] {
        [
            ("sharded roots", self.roots),
            (if self.has_shards { "whole pins and shards" } else { "pins" }, self.pins),
            ("tenants", self.tenants),
            ("tokens", self.tokens),
            ("claims", self.claims),
            ("names with their keys", self.names),
            ("other rows", self.other),
        ]
    }

    /// Lists what is missing, such as `pins: 2, tenants: 1`; `None` if nothing is.
    pub fn missing(&self) -> Option<String> {
        let lacking = self.by_kind().into_iter().filter(|(_, counts)| counts.missing > 0);
        let listed = lacking.map(|(kind, counts)| format!("{kind}: {}", counts.missing));
        listed.reduce(|list, next| format!("{list}, {next}"))
    }

    /// Returns whether the rows alone prove that the later state lacks nothing of the backup.
    pub fn lacks_nothing(&self) -> bool {
        !self.has_doubt && self.missing().is_none()
    }

    /// Counts what is missing as removed, for a state that is known to descend from the backup. Records of removals expire.
    pub fn explain_by_descent(&mut self) {
        let Self {
            pins,
            roots,
            tenants,
            tokens,
            claims,
            names,
            other,
            missing_examples,
            has_doubt,
            has_shards: _,
        } = self;
        for counts in [pins, roots, tenants, tokens, claims, names, other] {
            counts.removed += std::mem::take(&mut counts.missing);
        }
        missing_examples.clear();
        *has_doubt = false;
    }

    fn compare_pin<E>(
        &mut self,
        key: &[u8],
        values: [Option<&[u8]>; 2],
        removals: &mut Removals<impl Iterator<Item = Result<(Tree, Row), E>>>,
    ) -> Result<(), E> {
        let decode = |value: &[u8]| Some(Pin::decode_lossy(&PinKey::from_bytes(key).ok()?, value));
        // Allocations are left out, because the cluster changes them by itself.
        let wishes = |value: &[u8]| decode(value).map(|pin| (pin.depth, pin.options));
        let difference = match values {
            [Some(old), Some(new)] if old == new || wishes(old) == wishes(new) => return Ok(()),
            [Some(_), Some(_)] => {
                // A pin does not say which of its versions is the later.
                self.has_doubt = true;
                Difference::Changed
            }
            [Some(_), None] if removals.has_pin(key)? => Difference::Removed,
            [Some(old), None] if decode(old).is_some_and(|pin| pin.is_expired_at(removals.later_taken)) => {
                // Only one clock says so, and the pin may have been lost before its expiry.
                self.has_doubt = true;
                Difference::Removed
            }
            [Some(old), None] => {
                self.note_missing(|| decode(old).map(|pin| pin.cid.to_string()));
                Difference::Missing
            }
            [None, _] => Difference::Added,
        };
        self.pins.count(difference);
        Ok(())
    }

    fn compare_table_row<E>(
        &mut self,
        key: &[u8],
        values: [Option<&[u8]>; 2],
        removals: &mut Removals<impl Iterator<Item = Result<(Tree, Row), E>>>,
    ) -> Result<(), E> {
        let name = String::from_utf8_lossy(key);
        // Floors are in no table. Peers make seals and signed records again by themselves.
        let is_renewed = |spec: &&Spec| [Seals::SPEC.prefix, Records::SPEC.prefix].contains(&spec.prefix);
        let Some(spec) = Spec::of(&name).filter(|spec| !is_renewed(spec)) else { return Ok(()) };
        let [old, new] = values.map(|value| value.and_then(tables::decode_version));
        let [old_record, new_record] = [&old, &new].map(|version| record_in(&name, &version.as_ref()?.val));
        self.has_shards |= old_record.is_some() || new_record.is_some();
        let root = old_record.iter().chain(&new_record).find_map(|record| record.root);
        let has_same_intent =
            old_record.as_ref().zip(new_record.as_ref()).is_some_and(|(old, new)| old.intent == new.intent);
        let has_expired =
            old_record.as_ref().is_some_and(|record| record.is_expired_at(removals.later_taken));
        let was_live = old.as_ref().is_some_and(|version| is_live(spec, version));
        let is_live = new.as_ref().is_some_and(|version| is_live(spec, version));
        let difference = match (&old, &new) {
            (Some(old), Some(new)) if old.val == new.val => return Ok(()),
            (Some(old), Some(new)) if adds_to(spec, old, new) => Difference::Missing,
            (Some(old), None) if was_live && removals.has_row(spec, old)? => {
                // A peer that has lost its store raises its floor again, also above the rows that it has lost.
                self.has_doubt = true;
                Difference::Removed
            }
            (Some(_), None) if was_live && has_expired => {
                // As with a pin, it may have been lost before its expiry.
                self.has_doubt = true;
                Difference::Removed
            }
            (Some(_), None) if was_live => Difference::Missing,
            _ => match (was_live, is_live) {
                // The cluster changes the progress of a root by itself.
                (true, true) if has_same_intent => return Ok(()),
                (true, true) => Difference::Changed,
                (true, false) => Difference::Removed,
                (false, true) => Difference::Added,
                (false, false) => return Ok(()),
            },
        };
        if matches!(difference, Difference::Missing) {
            match root {
                Some(root) => self.note_missing_root(root),
                None => self.note_missing(|| Some(name.into_owned())),
            }
        }
        let counts = match spec.prefix {
            _ if root.is_some() => &mut self.roots,
            prefix if prefix == Tenants::SPEC.prefix => &mut self.tenants,
            prefix if prefix == Tokens::SPEC.prefix => &mut self.tokens,
            prefix if prefix == Claims::SPEC.prefix && !old.iter().chain(&new).any(is_claim_on_shard) => {
                &mut self.claims
            }
            prefix if prefix == Names::SPEC.prefix => &mut self.names,
            _ => &mut self.other,
        };
        counts.count(difference);
        Ok(())
    }

    /// The shards of a lost root come before it, and would take all places. Call this before the root is counted.
    fn note_missing_root(&mut self, root: Cid) {
        let place = (self.roots.missing as usize).min(self.missing_examples.len());
        self.missing_examples.insert(place, format!("the sharded root {root}"));
        self.missing_examples.truncate(MAX_EXAMPLES);
    }

    fn note_missing(&mut self, name: impl FnOnce() -> Option<String>) {
        if self.missing_examples.len() < MAX_EXAMPLES {
            self.missing_examples.extend(name());
        }
    }
}

impl Counts {
    fn count(&mut self, difference: Difference) {
        match difference {
            Difference::Added => self.added += 1,
            Difference::Changed => self.changed += 1,
            Difference::Removed => self.removed += 1,
            Difference::Missing => self.missing += 1,
        }
    }
}

/// Returns whether a peer that has `new` would learn something from `old`.
fn adds_to(spec: &Spec, old: &Version, new: &Version) -> bool {
    let mut merged = new.clone();
    (spec.merge)(&mut merged, old.clone());
    merged.val != new.val
}

fn row<T: Table>(version: &Version) -> Option<T::Row> {
    <T::Row as tables::Row>::decode(&version.val)
}

fn is_claim_on_shard(version: &Version) -> bool {
    row::<Claims>(version).is_some_and(|claim| claim.owner.shard_record().is_some())
}

/// Tenants, claims, names and sharded roots keep their rows when they end.
fn is_live(spec: &Spec, version: &Version) -> bool {
    match spec.prefix {
        _ if version.val.is_empty() => false,
        prefix if prefix == Tenants::SPEC.prefix => {
            row::<Tenants>(version).is_none_or(|it| it.removed.is_none())
        }
        prefix if prefix == Claims::SPEC.prefix => row::<Claims>(version).is_none_or(|it| it.is_live()),
        prefix if prefix == Names::SPEC.prefix => row::<Names>(version).is_none_or(|it| it.exists()),
        prefix if prefix == ShardRecords::SPEC.prefix => {
            row::<ShardRecords>(version).is_none_or(|it| it.is_live())
        }
        _ => true,
    }
}

/// Rows of which the next one can be seen.
struct Ahead<I> {
    rows: I,
    next: Option<(Tree, Row)>,
}

impl<E, I: Iterator<Item = Result<(Tree, Row), E>>> Ahead<I> {
    fn new(mut rows: I) -> Result<Self, E> {
        let next = rows.next().transpose()?;
        Ok(Self { rows, next })
    }

    /// Returns what orders the next row.
    fn place(&self) -> Option<(Option<u8>, &[u8])> {
        self.next.as_ref().map(|(tree, (key, _))| (part_of(*tree, key), key.as_slice()))
    }

    fn take(&mut self) -> Result<Option<(Tree, Row)>, E> {
        let following = if self.next.is_some() { self.rows.next().transpose()? } else { None };
        Ok(std::mem::replace(&mut self.next, following))
    }
}

/// What the later state records of removals. It is read only when something is gone.
struct Removals<I> {
    rows: Ahead<I>,
    /// By the prefixes of their tables.
    floors: BTreeMap<Vec<u8>, Floor>,
    /// The time of the backup. An earlier removal cannot be that of a pin which the backup has.
    taken: UnixMillis,
    /// The time of the later state.
    later_taken: UnixMillis,
}

impl<E, I: Iterator<Item = Result<(Tree, Row), E>>> Removals<I> {
    /// Must be called in the order of the keys.
    fn has_pin(&mut self, key: &[u8]) -> Result<bool, E> {
        let wanted = [removed::PREFIX, key].concat();
        self.skip_to(&wanted)?;
        let found = self.rows.next.as_ref().filter(|(_, (key, _))| *key == wanted);
        let removed_at = found.and_then(|(_, (_, row))| removed::time_in(row));
        Ok(removed_at.is_some_and(|time| time >= self.taken))
    }

    fn has_row(&mut self, spec: &Spec, version: &Version) -> Result<bool, E> {
        self.skip_to(removed::PREFIX)?;
        Ok(self.floors.get(spec.prefix.as_bytes()).is_some_and(|floor| floor.covers(version)))
    }

    /// Goes on to a key among the removed pins, and collects the floors on the way.
    fn skip_to(&mut self, key: &[u8]) -> Result<(), E> {
        while self.rows.place().is_some_and(|place| place < (part_of(Tree::Meta, key), key)) {
            if let Some((Tree::Tables, (name, row))) = self.rows.take()?
                && let Some(table) = name.strip_prefix(&[tables::stored::FLOOR])
            {
                self.floors.extend(Floor::decode(&row).map(|floor| (table.to_vec(), floor)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::UnixSeconds;
    use std::{convert::Infallible, iter};

    #[test]
    fn an_expired_pin_is_not_missing_but_its_file_stays() {
        let mut pin = Pin::new("bafkqaaa".parse().unwrap());
        pin.options.expire_at = Some(UnixSeconds(5));
        let compare_at = |now| {
            let row = Ok::<_, Infallible>((Tree::Pins, (pin.key().as_bytes().to_vec(), pin.encode())));
            Differences::between(
                iter::once(row),
                UnixMillis(0),
                UnixMillis(now),
                iter::empty(),
                iter::empty(),
            )
        };
        assert_eq!(compare_at(4000).unwrap().pins.missing, 1);
        let expired = compare_at(6000).unwrap();
        assert_eq!(expired.pins, Counts { removed: 1, ..Counts::default() });
        assert!(!expired.lacks_nothing());
    }
}
