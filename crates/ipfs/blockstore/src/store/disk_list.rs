//! The file that says which disks a node has had at which paths (reference/disks.md#files). It is not in the index, because an
//! empty mount point must be recognized after the loss of that too, and a backup cannot open it.

use super::{Result, disk::HOME, disk_marker, file_failed};
use cluster_core::disk::KNOWN_DISKS_FILE;
use std::{
    collections::BTreeMap,
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::mpsc,
    time::Duration,
};

/// How long a command waits for a disk. One that sleeps must spin up first.
const ANSWER_LIMIT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Default)]
pub(super) enum Role {
    #[default]
    InUse,
    Draining,
    Drained,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Self::InUse => "in-use",
            Self::Draining => "draining",
            Self::Drained => "drained",
        }
    }
}

#[derive(Clone, PartialEq)]
pub(super) struct KnownDisk {
    pub(super) id: u64,
    pub(super) role: Role,
    /// Whether it was a file system of its own, and not a folder on that of the system or the index.
    pub(super) is_mounted: bool,
    pub(super) folder: PathBuf,
}

/// The latest entry comes last.
#[derive(Clone, PartialEq, Default)]
pub(super) struct DiskList(pub(super) Vec<KnownDisk>);

impl DiskList {
    /// An empty list counts: it says that the node has no disk yet, or none any more.
    pub(super) fn exists(node: &Path) -> bool {
        node.join(KNOWN_DISKS_FILE).exists()
    }

    pub(super) fn read(node: &Path) -> Result<Self> {
        let path = node.join(KNOWN_DISKS_FILE);
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.map_err(|error| file_failed(&path, &error))?,
        };
        let parse = |line: &str| {
            let [id, role, kind, folder] = Vec::from_iter(line.splitn(4, ' '))[..] else { return None };
            let role =
                [Role::InUse, Role::Draining, Role::Drained].into_iter().find(|it| it.name() == role)?;
            Some(KnownDisk {
                id: u64::from_str_radix(id, 16).ok()?,
                role,
                is_mounted: kind == "mount",
                folder: folder.into(),
            })
        };
        let damaged =
            || file_failed(&path, &io::Error::other("it is damaged: mount all disks, and delete it"));
        text.lines().map(parse).collect::<Option<_>>().map(Self).ok_or_else(damaged)
    }

    pub(super) fn write(&self, node: &Path) -> Result<()> {
        let line = |disk: &KnownDisk| {
            format!(
                "{:016x} {} {} {}\n",
                disk.id,
                disk.role.name(),
                if disk.is_mounted { "mount" } else { "folder" },
                disk.folder.display()
            )
        };
        let path = node.join(KNOWN_DISKS_FILE);
        let text = String::from_iter(self.0.iter().map(line));
        cluster_runtime::replace_file(&path, 0o600, text.as_bytes())
            .map_err(|error| file_failed(&path, &error))
    }

    /// Returns the disk that was last seen in `folder`.
    pub(super) fn expected_at(&self, folder: &Path) -> Option<u64> {
        self.0.iter().rfind(|disk| disk.folder == folder).map(|disk| disk.id)
    }

    pub(super) fn role(&self, id: u64) -> Option<Role> {
        self.0.iter().find(|disk| disk.id == id).map(|disk| disk.role)
    }

    pub(super) fn set_role(&mut self, id: u64, role: Role) {
        self.0.iter_mut().filter(|disk| disk.id == id).for_each(|disk| disk.role = role);
    }

    pub(super) fn on_seen(&mut self, id: u64, folder: &Path, is_mounted: bool) {
        if self.expected_at(folder) != Some(id) {
            self.0.push(KnownDisk {
                id,
                role: self.role(id).unwrap_or_default(),
                is_mounted,
                folder: folder.to_owned(),
            });
        }
    }
}

/// The folders that hold a node's packs, as another process finds them.
#[derive(Debug, Default)]
pub struct FoundDisks {
    /// Those that can be read, the node's own folder first.
    pub present: Vec<PathBuf>,
    /// The others, each with the cause.
    pub missing: Vec<(PathBuf, String)>,
}

/// Looks for the disks of the node in `folder`, which may be running. Blocks, but not on a disk that hangs.
///
/// # Errors
/// When the node's list of disks cannot be read.
pub fn find_disks(folder: &Path) -> Result<FoundDisks> {
    let mut present = BTreeMap::from([(HOME, folder.to_owned())]);
    let mut missing = BTreeMap::new();
    let list = DiskList::read(folder)?;
    for KnownDisk { id, role, folder, .. } in list.0.iter().filter(|disk| disk.id != HOME).cloned() {
        let path = folder.clone();
        let cause = match unless_hanging(move || disk_marker::read(&path)) {
            Ok(marker) => {
                present.extend(list.role(marker.id).map(|_| (marker.id, folder.clone())));
                "another disk is mounted there".to_owned()
            }
            Err(error) => error.to_string(),
        };
        missing.extend((role != Role::Drained).then_some((id, (folder, cause))));
    }
    missing.retain(|id, _| !present.contains_key(id));
    Ok(FoundDisks { present: present.into_values().collect(), missing: missing.into_values().collect() })
}

/// Runs `work` on a thread that is left behind if the disk hangs.
pub(super) fn unless_hanging<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let (sender, result) = mpsc::channel();
    std::thread::spawn(move || sender.send(work()));
    result
        .recv_timeout(ANSWER_LIMIT)
        .map_err(|_| io::Error::new(ErrorKind::TimedOut, "it does not answer"))?
}
