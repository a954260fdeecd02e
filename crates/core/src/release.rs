//! Which release another peer runs (internals/tables.md#releases).

/// A release of this suite, as far as it matters to other peers. Later ones compare as greater.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// One from which no rolling upgrade leads to this one.
    #[default]
    Earlier,
    /// 0.6.0.
    V0_6,
    /// 0.7.0.
    V0_7,
}

/// A peer of 0.6.0 refuses a feature beside a writer whose ping lacks its name.
const CAPABILITIES_OF_0_6: [&str; 11] = [
    "facts",
    "table-sync",
    "claims",
    "names",
    "claims-v2",
    "volunteers",
    "takedowns",
    "secret-rotation",
    "settings",
    "offers",
    "shards",
];

const CAPABILITY_OF_0_7: &str = "0.7";

impl Release {
    /// The release of this program.
    pub const CURRENT: Self = Self::V0_7;
    /// The oldest release beside which this one runs.
    pub const PREVIOUS: Self = Self::V0_6;

    /// Reads the `capabilities` of a ping. Names of later releases are ignored.
    pub fn from_capabilities(names: &[String]) -> Self {
        let is_named = |wanted: &str| names.iter().any(|name| name == wanted);
        let mut newest_first = [Self::V0_7, Self::V0_6].into_iter();
        newest_first.find(|release| release.capabilities().all(is_named)).unwrap_or(Self::Earlier)
    }

    /// Lists the `capabilities` of its pings.
    pub fn capabilities(self) -> impl Iterator<Item = &'static str> {
        let of_0_6 = CAPABILITIES_OF_0_6.into_iter().filter(move |_| self >= Self::V0_6);
        of_0_6.chain((self >= Self::V0_7).then_some(CAPABILITY_OF_0_7))
    }
}

impl std::fmt::Display for Release {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Earlier => "a release before 0.6.0",
            Self::V0_6 => "0.6.0",
            Self::V0_7 => "0.7.0",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Release;

    #[test]
    fn a_release_is_known_by_all_of_its_capabilities() {
        for release in [Release::Earlier, Release::V0_6, Release::V0_7] {
            let names = Vec::from_iter(release.capabilities().chain(["later"]).map(str::to_owned));
            assert_eq!(Release::from_capabilities(&names), release);
            assert_eq!(Release::from_capabilities(&names[1..]), Release::Earlier);
        }
    }
}
