//! The type of a pin (reference/objects.md#pins).

/// Type of a pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PinKind {
    /// The type is missing, or the stored pin cannot be read.
    Bad,
    /// Ordinary content.
    Data,
    /// Root of sharded content, never pinned on IPFS.
    Meta,
    /// For sharded content, the DAG that links to all of the shards.
    ClusterDag,
    /// Root of one shard.
    Shard,
}

impl PinKind {
    /// Returns this pin type's bit in a `PinKindFilter` bitmask.
    pub fn bit(self) -> u8 {
        1 << self.stored()
    }

    /// Returns the protobuf enum value for this pin type.
    pub fn stored(self) -> u8 {
        match self {
            Self::Bad => 0,
            Self::Data => 1,
            Self::Meta => 2,
            Self::ClusterDag => 3,
            Self::Shard => 4,
        }
    }

    /// Converts a protobuf enum value to a pin type. Unknown values map to `Bad`.
    pub fn from_stored(number: i32) -> Self {
        match number {
            1 => Self::Data,
            2 => Self::Meta,
            3 => Self::ClusterDag,
            4 => Self::Shard,
            _ => Self::Bad,
        }
    }

    /// Returns the name used in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bad => "bad-type",
            Self::Data => "pin",
            Self::Meta => "meta-pin",
            Self::ClusterDag => "clusterdag-pin",
            Self::Shard => "shard-pin",
        }
    }

    /// Parses a pin type's JSON name. Unknown names map to `Bad`.
    pub fn from_name(name: &str) -> Self {
        match name {
            "pin" => Self::Data,
            "meta-pin" => Self::Meta,
            "clusterdag-pin" => Self::ClusterDag,
            "shard-pin" => Self::Shard,
            _ => Self::Bad,
        }
    }
}

/// A filter that matches a set of pin types.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PinKindFilter(u8);

impl PinKindFilter {
    /// Matches every type, including pins that cannot be decoded.
    pub const ALL: Self = Self(0xff);

    /// Parses a comma-separated list of type names or `all`, and returns the filter and any unrecognized words. An
    /// empty string matches every type.
    pub fn parse(text: &str) -> (Self, Vec<String>) {
        let mut bits = 0;
        let mut unknown = Vec::new();
        if text.trim().is_empty() {
            return (Self::ALL, unknown);
        }
        for word in text.split(',').map(str::trim) {
            match word {
                "all" | "" => bits |= 0xff,
                other => match PinKind::from_name(other) {
                    PinKind::Bad => {
                        bits |= PinKind::Bad.bit();
                        if other != PinKind::Bad.name() {
                            unknown.push(other.to_owned());
                        }
                    }
                    kind => bits |= kind.bit(),
                },
            }
        }
        (Self(bits), unknown)
    }

    /// Returns whether the filter accepts pins of type `kind`.
    pub fn matches(self, kind: PinKind) -> bool {
        self.0 & kind.bit() != 0
    }

    /// Returns whether the filter matches only `bad-type`. This includes a filter parsed from nothing but unknown
    /// names, since those map to `bad-type`.
    pub fn is_only_bad(self) -> bool {
        self.0 == PinKind::Bad.bit()
    }
}
