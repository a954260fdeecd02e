//! What the operator sees of the disks, and does with them (reference/disks.md).

use super::{
    BlockStore, Result,
    disk::{Disk, HOME},
    disk_list::Role,
    disk_list::unless_hanging,
    disk_marker, failed,
};
use cluster_core::disk::{DiskAction, DiskReport, DiskStatus};
use std::{
    io::ErrorKind,
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{Arc, atomic::Ordering::SeqCst},
};

impl BlockStore {
    /// Touches no disk.
    pub(crate) fn disk_reports(&self) -> Vec<DiskReport> {
        let removed = self.disks.removed().into_iter().map(|(id, folder)| {
            self.report(Some(id), &folder, "it was replaced, or is no longer configured".to_owned())
        });
        let mut reports =
            Vec::from_iter(self.disks.all.iter().map(|disk| self.report_of(disk)).chain(removed));
        // The disks share what `storage_max` leaves.
        let left = self.space.left_below_limit();
        let free = reports.iter().map(|disk| u128::from(disk.free)).sum::<u128>();
        let is_alone = reports.len() == 1;
        for disk in reports.iter_mut().filter(|_| free > left.into()) {
            disk.free = u64::try_from(u128::from(disk.free) * u128::from(left) / free).unwrap_or(0);
            disk.capacity =
                disk.capacity.min(if is_alone { self.space.limit } else { disk.bytes + disk.free });
        }
        reports
    }

    fn id_at(&self, disk: &Disk) -> Option<u64> {
        let expected = || self.disks.list.lock().expected_at(&disk.config.folder);
        disk.id().or_else(|| expected().filter(|id| self.disks.with_id(*id).is_none()))
    }

    fn report_of(&self, disk: &Disk) -> DiskReport {
        let id = self.id_at(disk);
        let free = self.disks.targets().find(|target| Some(target.id) == id).map_or(0, |target| target.room);
        let state = disk.state.lock();
        let errors = state.errors;
        let latency = state.latency;
        let capacity = disk.config.capacity.unwrap_or(state.size);
        let fault = match &state.write_error {
            _ if *disk.hangs.borrow() => disk.hang_error().to_string(),
            _ if state.id.is_none() => state.fault.clone(),
            Some((error, _)) => format!("it can be read, but not written: {error}"),
            None => String::new(),
        };
        drop(state);
        let mut report = self.report(id, &disk.config.folder, fault);
        if id.is_some_and(|id| self.disks.role(id) != Role::InUse) {
            report.drain_problems.extend(self.others_on_device(disk));
        }
        DiskReport { free, errors, latency, capacity, ..report }
    }

    /// Names what no drain moves, but would be lost with the device of `disk`.
    fn others_on_device(&self, disk: &Disk) -> Vec<String> {
        let device = disk.state.lock().device;
        let mut others = self.disks.other_files.lock().clone();
        for (id, other) in self.disks.in_service().filter(|(_, other)| other.packs != disk.packs) {
            if self.disks.totals_of(id).packs > 0 || self.disks.targets().any(|target| target.id == id) {
                others
                    .push((other.state.lock().device, format!("the disk {}", other.config.folder.display())));
            }
        }
        others
            .iter()
            .filter(|(on, _)| *on == device)
            .map(|(_, what)| format!("its device also has {what}"))
            .collect()
    }

    pub(crate) fn note_other_file(&self, what: &str, path: &Path) {
        let found = path.metadata().map(|found| (found.dev(), format!("{what} ({})", path.display())));
        self.disks.other_files.lock().extend(found);
    }

    fn report(&self, id: Option<u64>, folder: &Path, fault: String) -> DiskReport {
        let (role, totals) = id.map(|id| (self.disks.role(id), self.disks.totals_of(id))).unwrap_or_default();
        let status = match role {
            Role::Drained if totals.packs == 0 && (id != Some(HOME) || fault.is_empty()) => {
                DiskStatus::Drained
            }
            _ if !fault.is_empty() => DiskStatus::Failed,
            Role::InUse => DiskStatus::Ok,
            Role::Draining | Role::Drained => DiskStatus::Draining,
        };
        DiskReport {
            path: folder.display().to_string(),
            status,
            fault,
            has_index: id == Some(HOME),
            bytes: totals.bytes,
            unclaimed_bytes: totals.unclaimed_bytes,
            drain_problems: id
                .and_then(|id| self.due.drains.lock().problems.get(&id).cloned())
                .unwrap_or_default(),
            ..DiskReport::default()
        }
    }

    /// The error is for the operator. The caller makes sure that no upkeep runs.
    pub(crate) fn change_disk(&self, action: DiskAction, path: &Path) -> std::result::Result<(), String> {
        let disks = &self.disks;
        let disk = disks.all.iter().find(|disk| disk.config.folder == path);
        let disk = disk.ok_or_else(|| {
            format!(
                "this peer has no disk {}: see `disks ls`, and give --host for another peer",
                path.display()
            )
        })?;
        _ = disk.queue(super::disk::Io::Lookup, Disk::probe);
        if action == DiskAction::Replace && disk.id().is_none() {
            // Not in the disk's queue, which stays closed while a thread is stuck on the old disk.
            let folder = path.to_owned();
            match unless_hanging(move || disk_marker::read(&folder)) {
                Err(error) if error.kind() == ErrorKind::NotFound => disk.reset(),
                _ if *disk.hangs.borrow() => {
                    return Err("the old disk hangs: unmount it with `umount -l`".to_owned());
                }
                _ => {}
            }
        }
        let was_mounted = disks.list.lock().0.iter().any(|known| known.folder == path && known.is_mounted);
        let changed = match (action, self.id_at(disk)) {
            (DiskAction::Replace, _) if disk.id().is_some() => {
                return Err("the old disk is still mounted there".to_owned());
            }
            (DiskAction::Replace, _) if was_mounted && !disks.is_mounted(disk) => {
                return Err("no disk is mounted there".to_owned());
            }
            (DiskAction::Drain, _) if disks.removed().values().any(|old| old == path) => {
                return Err(
                    "that would drain the new disk. The old one is needed for as long as `disks ls` lists it"
                        .to_owned(),
                );
            }
            (DiskAction::Replace, _) => self.attach(disk, true),
            (_, None) => return Err("no disk of this peer is known at that path".to_owned()),
            (DiskAction::Drain, Some(id))
                if disk.id().is_some() && disks.targets().all(|other| other.id == id) =>
            {
                return Err("no other disk of this peer takes blocks. To empty the peer, use `peers drain`"
                    .to_owned());
            }
            (DiskAction::Drain | DiskAction::Undrain, Some(id)) => disks.edit_list(|list| {
                list.on_seen(id, &disk.config.folder, false);
                list.set_role(id, if action == DiskAction::Drain { Role::Draining } else { Role::InUse });
            }),
        };
        changed.map_err(|error| error.to_string())?;
        tracing::info!(target: "node", disk = %path.display(), ?action, "the operator has changed a disk");
        *self.due.drains.lock() = Default::default();
        disks.shared.has_work.notify_one();
        Ok(())
    }

    /// Puts the disks that have come back into service, and has the pins found that an outage has broken. No collection may run:
    /// it would take the blocks that appear for garbage.
    pub(super) fn reconcile_disks(&self) -> Result<()> {
        for disk in &self.disks.all {
            if std::mem::take(&mut disk.state.lock().has_returned) && disk.id().is_none() {
                // A failure shows in the disk's status.
                _ = self.attach(disk, false);
            }
        }
        let late = self.disks.late();
        if std::mem::replace(&mut *self.due.late_disks.lock(), late.clone())
            .iter()
            .any(|id| !late.contains(id))
        {
            // The pins that have waited for it must not wait for their backoff too.
            self.due.has_reported.store(false, SeqCst);
            self.due.on_uncounted();
        }
        let outages = self.disks.outages();
        if self.due.known_outages.load(SeqCst) != outages {
            self.on_outage()?;
            self.due.known_outages.store(outages, SeqCst);
        }
        Ok(())
    }

    fn attach(&self, disk: &Arc<Disk>, is_new: bool) -> Result<()> {
        let id = self.disks.identify(disk, is_new).inspect_err(|error| disk.fail(error)).map_err(failed)?;
        // Under the lock, so that a put sees a block either as hidden or as stored.
        let mut packs = self.packs()?;
        disk.state.lock().id = Some(id);
        let dropped = packs.drop_uncommitted();
        drop(packs);
        dropped
            .and_then(|()| {
                let surveys = vec![self.survey(id, disk)?];
                self.note_origins(&surveys);
                self.catch_up(surveys, false)
            })
            .inspect_err(|error| disk.fail(error))?;
        tracing::info!(target: "node", disk = %disk.config.folder.display(), "a disk is in service");
        self.due.on_disk_return();
        Ok(())
    }
}
