//! A disk with one arm: ext4 on a loop device, whose image is a slow FUSE file. So the page cache, the read-ahead and the
//! layout of the files are the kernel's own. Requests are served in their order, without a real disk's reordering.

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use rustix::io::Errno;
use std::{
    fs::{self, File},
    io::{self, IoSlice, Read, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use tempfile::TempDir;

const SEEK: Duration = Duration::from_millis(8);

/// For so long a drive reads on into its own buffer. This hides the latency of FUSE from a sequential reader.
const BUFFERED: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(crate) struct Counts {
    pub(crate) seeks: u64,
    pub(crate) syncs: u64,
    pub(crate) bytes: u64,
}

pub(crate) struct DiskModel {
    pub(crate) counts: Arc<Mutex<Counts>>,
    mount_point: PathBuf,
    folder: TempDir,
}

impl DiskModel {
    /// `rate` is in bytes per second, and `read_ahead` in KiB.
    pub(crate) fn mount(size: u64, rate: f64, read_ahead: u32) -> Result<Self> {
        let folder = TempDir::new()?;
        let disk = Self { counts: Arc::default(), mount_point: folder.path().join("disk"), folder };
        fs::create_dir(&disk.mount_point)?;
        let image = File::create_new(disk.folder.path().join("image"))?;
        image.set_len(size)?;
        let fuse = File::options().read(true).write(true).open("/dev/fuse")?;
        disk.script(
            "mkfs.ext4 -q -b 4096 -E lazy_itable_init=0 image
             mount -i -t fuse -o fd=0,rootmode=100000,user_id=0,group_id=0 model image",
            fuse.try_clone()?.into(),
        )?;
        let arm = Arm { rate, position: 0, busy_until: Instant::now(), counts: disk.counts.clone() };
        // It ends with an error when the file is unmounted.
        thread::spawn(move || serve(&fuse, &image, arm));
        let mount = format!(
            "mount -t ext4 -o loop,noatime image disk
             blockdev --getra --setra {} $(findmnt -no SOURCE $PWD/disk) >read-ahead",
            2 * read_ahead
        );
        disk.script(&mount, Stdio::null())?;
        Ok(disk)
    }

    fn script(&self, text: &str, input: Stdio) -> Result<()> {
        let status =
            Command::new("sh").args(["-ec", text]).current_dir(&self.folder).stdin(input).status()?;
        ensure!(status.success(), "failed: {text}");
        Ok(())
    }
}

impl AsRef<Path> for DiskModel {
    fn as_ref(&self) -> &Path {
        &self.mount_point
    }
}

impl Drop for DiskModel {
    fn drop(&mut self) {
        // A loop device would keep its read-ahead for the next user. The commands print their own errors.
        let _ =
            self.script("blockdev --setra $(cat read-ahead) $(findmnt -no SOURCE $PWD/disk)", Stdio::null());
        let _ = self.script("umount --lazy ./disk ./image", Stdio::null());
    }
}

struct Arm {
    rate: f64,
    position: u64,
    busy_until: Instant,
    counts: Arc<Mutex<Counts>>,
}

impl Arm {
    fn transfer(&mut self, offset: u64, length: u64) {
        let start = if offset == self.position {
            self.busy_until.max(Instant::now() - BUFFERED)
        } else {
            self.counts.lock().seeks += 1;
            Instant::now() + SEEK
        };
        self.counts.lock().bytes += length;
        self.position = offset + length;
        self.busy_until = start + Duration::from_secs_f64(length as f64 / self.rate);
    }

    fn sync(&mut self) {
        self.counts.lock().syncs += 1;
        self.busy_until = Instant::now() + SEEK;
    }
}

/// Answers the kernel for a FUSE mount whose root is a file. The numbers and layouts are those of `linux/fuse.h` 7.31, on a
/// little-endian machine.
fn serve(mut fuse: &File, image: &File, mut arm: Arm) -> io::Result<()> {
    const FORGET: u32 = 2;
    const GETATTR: u32 = 3;
    const OPEN: u32 = 14;
    const READ: u32 = 15;
    const WRITE: u32 = 16;
    const FSYNC: u32 = 20;
    const INIT: u32 = 26;
    const INTERRUPT: u32 = 36;
    const DIRECT_IO: u32 = 1;
    const HAS_MAX_PAGES: u32 = 1 << 22;
    const MAX_WRITE: u32 = 1 << 20;

    // Returns a structure of `length` bytes, with values at these offsets and zeros elsewhere.
    let structure = |length, fields: &[(usize, u32)]| {
        let mut bytes = vec![0; length];
        fields.iter().for_each(|(at, value)| bytes[*at..][..4].copy_from_slice(&value.to_le_bytes()));
        bytes
    };
    let size = image.metadata()?.len();
    let mut request = vec![0; 2 * MAX_WRITE as usize];
    while fuse.read(&mut request)? > 0 {
        let field = |at: usize| u32::from_le_bytes(request[at..][..4].try_into().unwrap());
        let opcode = field(4);
        let offset = u64::from(field(48)) | u64::from(field(52)) << 32;
        let length = field(56);
        let reply = match opcode {
            FORGET | INTERRUPT => continue,
            INIT => Some(structure(
                64,
                &[(0, 7), (4, 31), (12, HAS_MAX_PAGES), (20, MAX_WRITE), (28, MAX_WRITE / 4096)],
            )),
            // The inode, both halves of the size, the mode, and the number of links.
            GETATTR => Some(structure(
                104,
                &[(16, 1), (24, size as u32), (28, (size >> 32) as u32), (76, 0o100_600), (80, 1)],
            )),
            OPEN => Some(structure(16, &[(8, DIRECT_IO)])),
            READ => {
                arm.transfer(offset, length.into());
                let mut bytes = vec![0; size.saturating_sub(offset).min(length.into()) as usize];
                image.read_exact_at(&mut bytes, offset)?;
                Some(bytes)
            }
            WRITE => {
                arm.transfer(offset, length.into());
                image.write_all_at(&request[80..][..length as usize], offset)?;
                Some(structure(8, &[(0, length)]))
            }
            FSYNC => {
                arm.sync();
                Some(Vec::new())
            }
            _ => None,
        };
        thread::sleep(arm.busy_until.saturating_duration_since(Instant::now()));
        let (error, body) = reply.map_or((-Errno::NOSYS.raw_os_error(), Vec::new()), |body| (0, body));
        let head = [&(16 + body.len() as u32).to_le_bytes(), &error.to_le_bytes(), &request[8..16]].concat();
        // The kernel takes a reply whole or not at all.
        _ = fuse.write_vectored(&[IoSlice::new(&head), IoSlice::new(&body)])?;
    }
    Ok(())
}
