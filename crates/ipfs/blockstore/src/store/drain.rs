//! Empties a disk while the node runs, and says when it may go (guides/disks.md#drain-a-disk). Each step is a compaction, so a
//! crash loses nothing. The caller makes sure that no other upkeep runs.

use super::{
    BlockStore, Cancel, Need, NodePin, Result,
    disk_list::Role,
    failed, pages,
    rows::{self, Health, LOCATIONS, Location, UNCOUNTED, UPLOADED},
    walk::Visit,
};
use cid::Cid;
use cluster_core::{
    PinDepth,
    inventory::StateKind,
    ports::datastore::{Batch, Cursor, Durability, MAX_PAGE},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// After this time, the other upkeep and uploads that need room get their turn.
const STEP: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Drains {
    /// What holds up the drain of each disk.
    pub(super) problems: BTreeMap<u64, Vec<String>>,
    /// The disk that gets the blocks until it is full, so that those of a pin stay together.
    target: Option<u64>,
    retry_at: BTreeMap<u64, Instant>,
}

impl BlockStore {
    pub(super) fn drain_disks(&self, cancel: &Cancel) -> Result<()> {
        let disks = &self.disks;
        let removed = self.disks.removed();
        let mut ids = BTreeSet::from_iter(disks.list.lock().0.iter().map(|disk| disk.id));
        ids.retain(|id| match disks.role(*id) {
            Role::InUse => false,
            Role::Draining => true,
            Role::Drained => disks.totals_of(*id).packs > 0,
        });
        ids.extend(removed.keys());
        for id in ids {
            let began = Instant::now();
            if self.due.drains.lock().retry_at.get(&id).is_some_and(|time| began < *time) {
                continue;
            }
            let problems = match disks.with_id(id) {
                Some(_) => self.move_packs(id, cancel),
                None if disks.role(id) == Role::Drained && disks.totals_of(id).packs == 0 => Ok(Vec::new()),
                None => self.forget_disk(id, cancel),
            };
            let problems = problems.unwrap_or_else(|error| vec![error.to_string()]);
            if !problems.is_empty() {
                self.due.drains.lock().retry_at.insert(id, Instant::now() + STEP + 4 * began.elapsed());
            } else if disks.totals_of(id).packs > 0 {
                disks.shared.has_work.notify_one();
            } else if removed.contains_key(&id) {
                disks.edit_list(|list| list.0.retain(|disk| disk.id != id))?;
            } else {
                disks.edit_list(|list| list.set_role(id, Role::Drained))?;
            }
            self.due.drains.lock().problems.insert(id, problems);
        }
        Ok(())
    }

    /// Carries along every kind of state, and the garbage too. Returns what keeps it from going on.
    fn move_packs(&self, id: u64, cancel: &Cancel) -> Result<Vec<String>> {
        let packs = self.packs_where(|pack| pack.disk == id)?;
        let began = Instant::now();
        for (number, pack) in packs {
            let fits = || {
                self.disks
                    .room()
                    .map(|room| pack.live_bytes == 0 || room >= pack.live_bytes + self.space.pack_size())
            };
            if !fits()? {
                // The garbage that goes may be this pack's, so the next step looks again.
                let before = self.figures().bytes;
                self.make_room(Need { blocks: 0, bytes: pack.live_bytes, given: 0 }, cancel)?;
                let problem =
                    "the other disks have no room: add one, or move pins to other peers with `rebalance`";
                return Ok(Vec::from_iter(
                    (self.figures().bytes + self.space.pack_size() / 16 > before).then(|| problem.to_owned()),
                ));
            }
            self.packs()?.seal(number);
            let mut target = self.due.drains.lock().target;
            self.rewrite(number, &mut target, cancel)?;
            self.due.drains.lock().target = target;
            if began.elapsed() >= STEP && pack.live_blocks > 0 {
                return Ok(Vec::new());
            }
        }
        if self.disks.totals_of(id).packs == 0 {
            return Ok(Vec::new());
        }
        // The remaining packs have damaged blocks.
        let left = self.left_behind(cancel)?;
        if left.is_empty() {
            self.forget_lost()?;
        }
        Ok(left)
    }

    /// Takes a disk that is out of service out of the index, once nothing needs it. Should it return, its packs are read anew.
    fn forget_disk(&self, id: u64, cancel: &Cancel) -> Result<Vec<String>> {
        let left = self.left_behind(cancel)?;
        let own = BTreeMap::from_iter(self.packs_where(|pack| pack.disk == id)?);
        if !left.is_empty() {
            return Ok(left);
        }
        if self.disks.totals_of(id).unclaimed_bytes > 0 {
            // The index forgets which of its blocks are unclaimed, so its stamp must prove nothing any more.
            self.on_foreign_content();
        }
        for page in pages(&*self.index, Cursor::all(LOCATIONS), MAX_PAGE)
            .take_while(|_| self.disks.totals_of(id).live_blocks > 0)
        {
            cancel.check()?;
            let mut packs = self.packs()?;
            let mut batch = Batch::new();
            for (key, row) in page? {
                let location = Location::decode(&row)?;
                if own.contains_key(&location.pack) && packs.use_of(location.place())?.is_some() {
                    packs.remove(&key, location, &mut batch)?;
                }
            }
            packs.commit(batch, Durability::Lazy)?;
        }
        own.into_keys().try_for_each(|number| self.packs()?.delete_if_empty(number)).map(|()| left)
    }

    /// Names the state that needs blocks which cannot be read. Below such a block there may be others on any disk, so all count.
    fn left_behind(&self, cancel: &Cancel) -> Result<Vec<String>> {
        if self.has_unknown_pins()? || self.is_finding_broken_pins()? {
            return Ok(vec!["it is not known yet which pins need its blocks".to_owned()]);
        }
        let lacks_blocks = |pin: &NodePin| {
            let mut lacks = false;
            self.walk(pin, cancel, |visit| {
                if let Visit::Missing { cid, .. } = visit {
                    lacks |=
                        pin.health == Health::Broken || self.last_location(&rows::key_of(&cid))?.is_some();
                }
                Ok(())
            })
            .map(|_| lacks)
        };
        let mut left = Vec::new();
        for kind in StateKind::ALL {
            let mut count = 0;
            let mut example = String::new();
            let mut note = |name: &dyn ToString| (count, example) = (count + 1, name.to_string());
            let what = match kind {
                StateKind::Pins => {
                    for page in pages(&*self.index, Cursor::all(UNCOUNTED), MAX_PAGE) {
                        for (key, _) in page? {
                            if let Some(pin) = self.stored_pin(&Cid::try_from(key).map_err(failed)?)?
                                && lacks_blocks(&pin)?
                            {
                                note(&pin.cid);
                            }
                        }
                    }
                    "pins that have not been fetched again"
                }
                StateKind::UnpinnedUploads => {
                    self.visit_uploaded(Cursor::all(UPLOADED), |key| {
                        if self.locate(key)?.is_none() {
                            note(&rows::cid_of(key)?);
                        }
                        Ok(())
                    })?;
                    "unreadable blocks of uploads that wait for a pin"
                }
                StateKind::MfsRoots => {
                    for (_, root) in self.roots()? {
                        if lacks_blocks(&NodePin::unfinished(root.cid, PinDepth::RECURSIVE))? {
                            note(&root.cid);
                        }
                    }
                    "file systems (MFS) with unreadable blocks"
                }
                // To the node, they are pins.
                StateKind::SurplusCopies => continue,
                // They are not in packs.
                StateKind::UnsentChanges
                | StateKind::GuardedTables
                | StateKind::KuboMfs
                | StateKind::KuboKeys => continue,
            };
            left.extend((count > 0).then(|| format!("{what}: {count}, such as {example}")));
        }
        Ok(left)
    }
}
