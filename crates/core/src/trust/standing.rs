//! Why a peer is trusted, or is not.

use std::fmt;

/// The decision about one peer, with its reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It is this peer.
    Itself,
    /// `trusted_peers` or `--bootstrap` names it.
    Configured,
    /// It has joined with an invitation. That counts whatever `trusted_peers` says.
    Invited,
    /// It was a writer when the cluster was restricted, and `trusted_peers` is `*`.
    KnownAtOpening,
    /// `trusted_peers` is `*`, or the consensus is Raft, and the cluster is not restricted.
    HasSecret,
    /// It has only the secret, and this peer has never seen it, and may have missed a rotation.
    Stranger,
    /// It has only shown a secret that a rotation has replaced.
    ShutOut,
    /// It was removed with `peers rm --forget`.
    Removed,
    /// Nothing makes it trusted.
    Unlisted,
}

impl Standing {
    /// Returns whether such a peer is trusted.
    pub fn is_trusted(self) -> bool {
        !matches!(self, Self::Stranger | Self::ShutOut | Self::Removed | Self::Unlisted)
    }

    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        self.texts().0
    }

    fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::Itself => ("itself", "it is this peer"),
            Self::Configured => ("configured", "trusted_peers or --bootstrap names it"),
            Self::Invited => ("invited", "it was invited, or vouched for by a writer"),
            Self::KnownAtOpening => {
                ("known-at-opening", "it was a writer when the cluster was opened to followers")
            }
            Self::HasSecret => ("has-secret", "it has the cluster secret"),
            Self::Stranger => (
                "stranger",
                "it is new to this peer, which may have missed a rotation of the secret. Start the writers that are off, remove \
                 them with `peers rm --forget`, or use `peers invite`",
            ),
            Self::ShutOut => (
                "shut-out",
                "the secret was rotated without it. If it is yours, run `state cleanup` on it, so that its changes since \
                 then are not merged, and let it join with `peers invite`. Otherwise use `peers rm --forget`",
            ),
            Self::Removed => ("removed", "it was removed with `peers rm --forget`"),
            Self::Unlisted => ("unlisted", "it was not invited, and trusted_peers does not name it"),
        }
    }
}

/// Writes the reason.
impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.texts().1)
    }
}
