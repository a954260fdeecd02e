//! Converts `ipfs add` flags into import options.

use super::{Fanout, FileLinks, Layout, Options, OptionsError, Sharding, SizeEstimate};
use crate::{CidFormat, HashFunction};
use cid::Version;

/// The flags that a user chose, named as in `ipfs add`; `None` if a flag was not given.
///
/// ```
/// use cluster_unixfs::AddFlags;
/// // A hash function other than sha2-256 implies CIDs of version 1, and these imply raw leaves.
/// let options = AddFlags { hash: Some("blake3".to_owned()), ..AddFlags::default() }.options()?;
/// assert!(options.raw_leaves);
/// # Ok::<(), cluster_unixfs::OptionsError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AddFlags {
    /// `--cid-version`
    pub cid_version: Option<i64>,
    /// `--hash`
    pub hash: Option<String>,
    /// `--raw-leaves`
    pub raw_leaves: Option<bool>,
    /// `--chunker`
    pub chunker: Option<String>,
    /// `--trickle`
    pub trickle: bool,
    /// `--max-file-links`; 0 means the default
    pub max_file_links: Option<usize>,
    /// `--max-directory-links`; 0 means no limit
    pub max_directory_links: Option<usize>,
    /// `--max-hamt-fanout`; 0 means the default
    pub max_hamt_fanout: Option<usize>,
    /// With `--inline`, the value of `--inline-limit` (32 by default); `None` without `--inline`
    pub inline: Option<usize>,
    /// Whether any of `--mode`, `--mtime`, `--preserve-mode` and `--preserve-mtime` was given
    pub has_attributes: bool,
    /// `--empty-dirs=false`
    pub skip_empty_dirs: bool,
    /// Kubo's setting `Import.UnixFSHAMTDirectorySizeEstimation`
    pub size_estimate: SizeEstimate,
}

impl AddFlags {
    /// Converts the flags into import options, using the same defaults and rules as Kubo.
    ///
    /// # Errors
    /// If a flag is invalid or two flags conflict. The message matches Kubo's.
    pub fn options(&self) -> Result<Options, OptionsError> {
        if self.has_attributes && self.raw_leaves == Some(true) {
            return Err(OptionsError::RawLeavesWithAttributes);
        }
        let hash = self.hash.as_deref().filter(|name| !name.is_empty());
        let hash = hash.map_or(Ok(HashFunction::SHA2_256), HashFunction::from_name);
        if let Err(error @ OptionsError::UnknownHash(_)) = hash {
            return Err(error);
        }
        let version = match self.cid_version {
            Some(0) if hash != Ok(HashFunction::SHA2_256) => return Err(OptionsError::HashNeedsVersion1),
            Some(0) => Version::V0,
            Some(1) => Version::V1,
            // Kubo treats a negative number as if the flag were not given.
            Some(other) if other > 0 => return Err(OptionsError::CidVersion(other)),
            _ if hash == Ok(HashFunction::SHA2_256) => Version::V0,
            _ => Version::V1,
        };
        let mut cids = CidFormat::new(version, hash?)?;
        if let Some(limit) = self.inline {
            cids = cids.inline(limit)?;
        }
        let set = |number: Option<usize>| number.filter(|number| *number != 0);
        Ok(Options {
            chunker: self.chunker.as_deref().unwrap_or_default().parse()?,
            layout: if self.trickle { Layout::Trickle } else { Layout::Balanced },
            file_links: set(self.max_file_links).map_or(Ok(FileLinks::default()), FileLinks::new)?,
            raw_leaves: self.raw_leaves.unwrap_or(version == Version::V1 && !self.has_attributes),
            cids,
            sharding: Sharding {
                estimate: self.size_estimate,
                max_links: set(self.max_directory_links),
                fanout: set(self.max_hamt_fanout).map_or(Ok(Fanout::default()), Fanout::new)?,
                ..Sharding::default()
            },
            skip_empty_folders: self.skip_empty_dirs,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_imply_and_exclude_each_other_as_kubos_do() {
        let plain = AddFlags::default;
        assert_eq!(plain().options(), Ok(Options::default()));
        assert_eq!(super::super::Profile::UnixfsV0_2015.flags().options(), Ok(Options::default()));
        let v1 = AddFlags { cid_version: Some(1), ..plain() };
        assert!(v1.options().unwrap().raw_leaves);
        assert!(!AddFlags { has_attributes: true, ..v1 }.options().unwrap().raw_leaves);
        let named = |name: &str| AddFlags { hash: Some(name.to_owned()), ..plain() };
        assert!(named("SHA2-256").options().is_ok());
        for (flags, text) in [
            (AddFlags { cid_version: Some(0), ..named("blake3") }, "CIDv0 only supports sha2-256"),
            (AddFlags { cid_version: Some(0), ..named("md5") }, "CIDv0 only supports sha2-256"),
            (AddFlags { cid_version: Some(2), ..plain() }, "unknown CID version: 2"),
            (named("Nope"), "unrecognized hash function: \"nope\""),
            (named("md5"), "potentially insecure hash functions not allowed"),
            (named("blake2b-152"), "potentially insecure hash functions not allowed"),
            (named("blake2b-007"), "unrecognized hash function: \"blake2b-007\""),
            (named("keccak-224"), "unknown multihash code 26 (0x1a): no such hash registered"),
            (named("blake2s-160"), "unknown multihash code 45652 (0xb254): no such hash registered"),
            (
                AddFlags { inline: Some(129), ..plain() },
                "inline-limit 129 exceeds maximum allowed size of 128 bytes",
            ),
            (
                AddFlags { raw_leaves: Some(true), has_attributes: true, ..plain() },
                "raw-leaves can't be used with UnixFS metadata like mode or modification time",
            ),
            (
                AddFlags { max_hamt_fanout: Some(12), ..plain() },
                "HAMT fanout must be a positive power of 2 and multiple of 8: 12",
            ),
        ] {
            assert_eq!(flags.options().unwrap_err().to_string(), text);
        }
    }
}
