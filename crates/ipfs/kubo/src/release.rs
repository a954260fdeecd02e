//! The versions of Kubo, and what each can do (reference/kubo-versions.md).

/// The major and the minor number of a daemon's version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Release(u64, u64);

impl Release {
    /// The first that stores blocks by multihash. Uploads rely on that, as those of Go IPFS Cluster do.
    const OLDEST: Self = Self(0, 12);
    /// `dht/get` and `dht/put` became `routing/get` and `routing/put`.
    pub(crate) const ROUTING: Self = Self(0, 14);
    /// Blocks may have the hash BLAKE3.
    pub(crate) const BLAKE3: Self = Self(0, 15);
    /// `routing/get` obeys `offline`, and `name/inspect` exists.
    pub(crate) const OFFLINE_RECORDS: Self = Self(0, 19);
    /// `pin/ls` tells the name of a single pin.
    pub(crate) const NAME_OF_ONE_PIN: Self = Self(0, 38);
    /// `repo/verify` has the option `drop`.
    pub(crate) const VERIFY_DROPS: Self = Self(0, 39);

    /// Returns whether `version` is older. An unreadable one, as from another implementation of the API, is not.
    pub(crate) fn is_after(self, version: &str) -> bool {
        let mut numbers = version.split(['.', '-']).map_while(|number| number.parse().ok());
        numbers.next().zip(numbers.next()).is_some_and(|(major, minor)| Self(major, minor) < self)
    }
}

/// A daemon's version that is not supported.
#[derive(Debug, thiserror::Error)]
#[error(
    "go-ipfs {version} is too old, and gets no uploads: the oldest supported version of go-ipfs and Kubo is {}.{}",
    Release::OLDEST.0,
    Release::OLDEST.1
)]
pub struct TooOld {
    version: String,
}

impl TooOld {
    /// What the operator should do.
    pub const REMEDY: &str = "upgrade it to a current Kubo";

    /// Returns `None` if `version`, such as `0.43.0`, is supported.
    pub fn of(version: String) -> Option<Self> {
        Release::OLDEST.is_after(&version).then_some(Self { version })
    }
}
