//! All disks of a node: which are in service, how much room they have, and which gets a new block (reference/disks.md).

use super::disk_marker::Marker;
use super::{
    Result,
    disk::{Disk, HOME, Io, Shared, TICK},
    disk_list::{DiskList, Role},
    disk_marker, failed, file_failed,
    rows::DiskTotals,
};
use crate::{NodeConfig, NodeDisk};
use parking_lot::Mutex;
use std::os::unix::fs::MetadataExt;
use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    path::{PathBuf, absolute},
    sync::{Arc, atomic::Ordering::SeqCst},
};

/// Left free on each file system, beside the room for compaction: the pinset's store often shares it, and must go on.
pub(super) const DISK_RESERVE: u64 = 64 << 20;

pub(crate) struct Disks {
    pub(crate) home: Arc<Disk>,
    /// Begins with `home`.
    pub(super) all: Vec<Arc<Disk>>,
    pub(crate) shared: Arc<Shared>,
    /// By the IDs of the disks. Only the writer of the packs changes them.
    pub(super) totals: Mutex<BTreeMap<u64, DiskTotals>>,
    pub(super) list: Mutex<DiskList>,
    /// Held while the list is written, which may hang.
    writing_list: Mutex<()>,
    pub(super) home_takes_blocks: bool,
    /// What else the peer needs, each after its device.
    pub(super) other_files: Mutex<Vec<(u64, String)>>,
    peer: String,
}

/// A disk that takes new blocks.
pub(super) struct Target {
    pub(super) id: u64,
    device: u64,
    bytes: u64,
    /// The least of what its capacity and its file system allow.
    pub(super) room: u64,
}

impl Disks {
    /// Puts the disks that answer into service, and starts the thread that watches them.
    pub(super) fn open(config: &NodeConfig) -> Result<Arc<Self>> {
        let shared =
            Arc::new(Shared { grace_period: config.disk_grace_period.as_secs().into(), ..Shared::default() });
        let own = absolute(&config.folder).map_err(failed)?;
        let mut listed = config.disks.clone();
        for disk in &mut listed {
            disk.folder = absolute(&disk.folder).map_err(failed)?.components().collect();
        }
        let as_disk = listed.extract_if(.., |disk| disk.folder == own).last();
        let home_takes_blocks = as_disk.is_some() || listed.is_empty();
        let new = |disk, is_home| Disk::new(disk, is_home, config, shared.clone()).map_err(failed);
        let home = new(as_disk.unwrap_or(NodeDisk { folder: own, capacity: None }), true)?;
        let all = [Ok(home.clone())]
            .into_iter()
            .chain(listed.into_iter().map(|disk| new(disk, false)))
            .collect::<Result<_>>()?;
        let list = DiskList::read(&config.folder)?.into();
        let (totals, writing_list) = Default::default();
        let disks = Arc::new(Self {
            home,
            all,
            shared,
            totals,
            list,
            writing_list,
            home_takes_blocks,
            other_files: Mutex::default(),
            peer: config.id.to_string(),
        });
        let watched = Arc::downgrade(&disks);
        let watch = move || loop {
            std::thread::sleep(TICK);
            let Some(disks) = watched.upgrade() else { return };
            disks.all.iter().for_each(Disk::tick);
        };
        std::thread::Builder::new().name("disk-watch".to_owned()).spawn(watch).map_err(failed)?;
        disks.measure_home()?;
        // A marker without a list shows that the list was lost. Then an empty folder may be the mount point of an old disk.
        let marker =
            |disk: &Arc<Disk>| disk.queue(Io::Lookup, |disk| disk_marker::read(&disk.config.folder)).ok();
        let lacks_list = !DiskList::exists(&config.folder);
        let found =
            Vec::from_iter(disks.all.iter().skip(1).filter(|_| lacks_list).map(|disk| (disk, marker(disk))));
        if found.iter().any(|(_, marker)| marker.as_ref().is_some_and(|marker| marker.peer == disks.peer)) {
            let empty = found.iter().filter(|(_, marker)| marker.is_none());
            disks.edit_list(|list| {
                empty.for_each(|(disk, _)| list.on_seen(disk_marker::new_id(), &disk.config.folder, false))
            })?;
        }
        disks.note_drained();
        for disk in disks.all.iter().skip(1) {
            let is_new = disks.list.lock().expected_at(&disk.config.folder).is_none();
            match disks.identify(disk, is_new) {
                Ok(id) => disk.state.lock().id = Some(id),
                Err(error) => disk.fail_at_start(&error),
            }
        }
        Ok(disks)
    }

    /// Returns the ID of what is mounted at `disk`, if this node may use it. A folder without marker and packs is taken only if it `is_new`.
    pub(super) fn identify(&self, disk: &Arc<Disk>, is_new: bool) -> io::Result<u64> {
        let own = Marker {
            id: disk_marker::new_id(),
            peer: self.peer.clone(),
            node: self.home.config.folder.canonicalize()?,
        };
        let found = disk.queue(Io::Lookup, |disk| {
            // Through a link, it may be the node's own folder, or that of another node. Neither has a marker.
            if disk.config.folder.join(super::INDEX).exists() {
                let remedy = "To use this node's own folder, write it as in the setting `folder`. To take over that of a dead peer, move its `index` away";
                return Err(io::Error::other(format!("it has the index of a node. {remedy}")));
            }
            match disk_marker::read(&disk.config.folder) {
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(Err((error, disk.packs.exists()))),
                read => read.map(Ok),
            }
        })?;
        let stored = found.as_ref().ok().cloned();
        let marker = match found {
            Ok(marker) => marker,
            Err((error, false)) if !is_new => return Err(error),
            Err(_) => own.clone(),
        };
        if let Some(other) = self.with_id(marker.id) {
            return Err(io::Error::other(format!(
                "it is the same disk as {}",
                other.config.folder.display()
            )));
        } else if marker.peer != self.peer && self.list.lock().role(marker.id).is_none() {
            return Err(io::Error::other(format!(
                "it belongs to the peer {}. To take it over, delete its file {}, and restart this peer",
                marker.peer,
                disk_marker::NAME
            )));
        } else if marker.node.canonicalize().is_ok_and(|node| node != own.node)
            && is_used_by(marker.node.clone(), disk)?
        {
            return Err(io::Error::other(format!(
                "it belongs to the node in {}. To take it over, move that folder away",
                marker.node.display()
            )));
        }
        if stored.is_none() {
            self.prepare_first_marker(disk)?;
        }
        let own = Marker { id: marker.id, ..own };
        if stored.as_ref() != Some(&own) {
            let written = disk.queue(Io::Write, move |disk| disk_marker::write(&disk.config.folder, &own));
            // A read-only disk is of use with its old marker.
            written.or_else(|error| stored.map(drop).ok_or(error))?;
        }
        disk.queue(Io::Lookup, Disk::measure)?;
        let is_mounted = self.is_mounted(disk);
        self.edit_list(|list| list.on_seen(marker.id, &disk.config.folder, is_mounted))
            .map_err(io::Error::other)?;
        Ok(marker.id)
    }

    /// Writes the list, even an empty one, before `disk` gets a marker. Or else a crash between the marker and its entry would
    /// look like the loss of the list, and the other new disks like old ones that are not mounted.
    fn prepare_first_marker(&self, disk: &Arc<Disk>) -> io::Result<()> {
        // A mount point that cannot be written gets no marker, and must not hide a real loss from the next start.
        disk.queue(Io::Write, |disk| cluster_runtime::make_private_folder(&disk.packs))?;
        let _writing = self.writing_list.lock();
        if self.list.lock().0.is_empty() {
            DiskList::default().write(&self.home.config.folder).map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Returns whether a folder is on another file system than the system and the index.
    pub(super) fn is_mounted(&self, disk: &Arc<Disk>) -> bool {
        let home = self.home.state.lock().device;
        let device =
            |folder: &std::path::Path| folder.ancestors().find_map(|it| Some(it.metadata().ok()?.dev()));
        disk.queue(Io::Lookup, move |disk| {
            Ok(![Some(home), device("/".as_ref())].contains(&device(&disk.config.folder)))
        })
        .unwrap_or(false)
    }

    pub(super) fn edit_list(&self, edit: impl FnOnce(&mut DiskList)) -> Result<()> {
        let _writing = self.writing_list.lock();
        let mut list = self.list.lock().clone();
        edit(&mut list);
        if list != *self.list.lock() {
            list.write(&self.home.config.folder)?;
            *self.list.lock() = list;
            self.note_drained();
        }
        Ok(())
    }

    /// Of the disks that have been in one folder, the latest counts.
    fn note_drained(&self) {
        let roles =
            BTreeMap::from_iter(self.list.lock().0.iter().map(|disk| (disk.folder.clone(), disk.role)));
        let drained = roles.into_iter().filter(|(_, role)| *role == Role::Drained);
        *self.shared.drained.lock() = drained.map(|(folder, _)| folder).collect();
    }

    /// Returns the disk with this ID, if it is in service.
    pub(super) fn with_id(&self, id: u64) -> Option<&Arc<Disk>> {
        self.all.iter().find(|disk| disk.id() == Some(id))
    }

    pub(super) fn in_service(&self) -> impl Iterator<Item = (u64, &Arc<Disk>)> {
        self.all.iter().filter_map(|disk| Some((disk.id()?, disk)))
    }

    /// Returns the known disks that have been replaced or taken out of the configuration, each with its last path.
    pub(super) fn removed(&self) -> BTreeMap<u64, PathBuf> {
        let mut known = BTreeMap::from_iter(
            self.totals
                .lock()
                .iter()
                .filter(|(_, totals)| totals.packs > 0)
                .map(|(id, _)| (*id, PathBuf::new())),
        );
        let list = self.list.lock();
        known.extend(list.0.iter().map(|disk| (disk.id, disk.folder.clone())));
        known.retain(|id, _| {
            *id != HOME && self.all.iter().all(|disk| list.expected_at(&disk.config.folder) != Some(*id))
        });
        known
    }

    /// Returns whether the index knows of packs on a disk that is out of service.
    pub(super) fn hides_packs(&self) -> bool {
        self.totals
            .lock()
            .iter()
            .any(|(id, totals)| *id != HOME && totals.packs > 0 && self.with_id(*id).is_none())
    }

    /// Returns whether a disk that may have packs is out of service, also if the index knows none.
    pub(super) fn is_incomplete(&self) -> bool {
        self.list.lock().0.iter().any(|disk| disk.role != Role::Drained && self.with_id(disk.id).is_none())
    }

    /// Lists the disks that are expected back. One that the operator has replaced, drained or taken out is not.
    pub(crate) fn late(&self) -> Vec<u64> {
        let awaited = |disk: &Arc<Disk>| {
            let id = self.list.lock().expected_at(&disk.config.folder)?;
            let is_elsewhere = self.with_id(id).is_some_and(|found| !Arc::ptr_eq(found, disk));
            (self.role(id) == Role::InUse && !is_elsewhere).then_some(id)
        };
        self.all.iter().skip(1).filter(|disk| disk.is_in_grace_period()).filter_map(awaited).collect()
    }

    pub(crate) fn is_single(&self) -> bool {
        self.all.len() == 1
    }

    pub(super) fn outages(&self) -> u64 {
        self.shared.outages.load(SeqCst)
    }

    pub(super) fn epoch(&self) -> u64 {
        self.outages() + self.shared.removals.load(SeqCst)
    }

    pub(super) fn totals_of(&self, id: u64) -> DiskTotals {
        self.totals.lock().get(&id).copied().unwrap_or_default()
    }

    /// Adds up a figure of the disks that are in service.
    pub(super) fn sum(&self, figure: impl Fn(DiskTotals) -> u64) -> u64 {
        self.in_service().map(|(id, _)| figure(self.totals_of(id))).sum()
    }

    pub(super) fn role(&self, id: u64) -> Role {
        // Its drain may have outlasted the other disks.
        if id == HOME && self.is_single() {
            Role::InUse
        } else {
            self.list.lock().role(id).unwrap_or_default()
        }
    }

    /// Returns the free bytes of the index's file system. The other disks are measured by their own threads.
    pub(super) fn measure_home(&self) -> Result<u64> {
        self.home
            .queue(Io::Lookup, Disk::measure)
            .map_err(|error| file_failed(&self.home.config.folder, &error))?;
        let state = self.home.state.lock();
        Ok(if state.write_error.is_some() { 0 } else { self.available(state.device) })
    }

    fn available(&self, device: u64) -> u64 {
        self.shared.available.lock().get(&device).copied().unwrap_or(0)
    }

    /// Returns how much the largest disk holds.
    pub(super) fn largest(&self) -> u64 {
        let sizes = self.all.iter().skip((!self.home_takes_blocks).into());
        sizes
            .map(|disk| disk.state.lock().size.min(disk.config.capacity.unwrap_or(u64::MAX)))
            .max()
            .unwrap_or(0)
    }

    pub(super) fn targets(&self) -> impl Iterator<Item = Target> {
        self.in_service().filter_map(|(id, disk)| {
            let bytes = self.totals_of(id).bytes;
            let role = self.role(id);
            let state = disk.state.lock();
            let is_ready = if id == HOME { self.home_takes_blocks } else { state.is_synced };
            let room = disk
                .config
                .capacity
                .unwrap_or(u64::MAX)
                .min(state.quota.as_ref().map_or(u64::MAX, |quota| quota.bytes.unwrap_or(0)))
                .saturating_sub(bytes)
                .min(self.available(state.device).saturating_sub(DISK_RESERVE));
            (is_ready && role == Role::InUse && state.write_error.is_none()).then_some(Target {
                id,
                device: state.device,
                bytes,
                room,
            })
        })
    }

    /// Returns the room on all disks. That of a file system counts once, and there is none if the index has none.
    pub(super) fn room(&self) -> Result<u64> {
        let has_room = self.measure_home()? > DISK_RESERVE;
        let mut by_device = BTreeMap::<u64, u64>::new();
        for target in self.targets().filter(|_| has_room) {
            *by_device.entry(target.device).or_default() += target.room;
        }
        Ok(by_device
            .into_iter()
            .map(|(device, room)| room.min(self.available(device).saturating_sub(DISK_RESERVE)))
            .sum())
    }

    /// Chooses the disk for a record: `preferred` while it has room, and then the one that is least full.
    pub(super) fn choose(&self, preferred: Option<u64>, length: u64) -> Option<u64> {
        if self.is_single() {
            return Some(HOME);
        }
        let rank = |target: &Target| {
            let fill = (u128::from(target.bytes) << 64) / u128::from(target.bytes + target.room).max(1);
            (target.room < length, Some(target.id) != preferred, fill)
        };
        self.targets().min_by_key(rank).map(|target| target.id)
    }
}

/// Returns whether the node in the folder `node` has this very disk, and not the original of which it is a copy.
fn is_used_by(node: PathBuf, disk: &Arc<Disk>) -> io::Result<bool> {
    disk.queue(Io::Lookup, move |disk| {
        let identity = |folder: &PathBuf| folder.metadata().ok().map(|found| (found.dev(), found.ino()));
        let list = DiskList::read(&node).map_err(io::Error::other)?;
        Ok(list.0.iter().any(|known| identity(&known.folder) == identity(&disk.config.folder)))
    })
}
