//! Converts the client's add parameters into UnixFS import options.

use cluster_core::ports::{
    add_api::{ImportChoices, ShardingChoices},
    cluster_api::ApiError,
};
use cluster_unixfs::{AddFlags, Attributes, Options, OptionsError, Profile, SizeEstimate};

/// The options for encoding uploaded entries as UnixFS blocks.
#[derive(Debug, Clone)]
pub(super) struct ImportOptions {
    pub(super) plain: Options,
    /// The options for entries that have permissions or a modification time. Raw leaves cannot store this metadata.
    with_attributes: Result<Options, OptionsError>,
}

impl ImportOptions {
    /// Builds the UnixFS options by applying the client's explicit `choices` on top of the import profile's defaults.
    ///
    /// # Errors
    /// If the choices contradict each other. The error has the same text as Kubo's.
    pub(super) fn new(choices: &ImportChoices, sharding: &ShardingChoices) -> Result<Self, ApiError> {
        let bad = |text: String| ApiError::BadImport(text);
        let profile = match choices.profile.as_deref() {
            None | Some("") => AddFlags::default(),
            Some(name) => match Profile::from_name(name) {
                Some(profile) => profile.flags(),
                None => return Err(bad(format!("unknown import profile: {name:?}"))),
            },
        };
        let mut flags = AddFlags {
            cid_version: choices.cid_version.or(profile.cid_version),
            hash: choices.hash.clone().or(profile.hash),
            raw_leaves: choices.raw_leaves.or(profile.raw_leaves),
            chunker: choices.chunker.clone().or(profile.chunker),
            trickle: choices.trickle || profile.trickle,
            max_file_links: choices.max_file_links.or(profile.max_file_links),
            max_directory_links: choices.max_directory_links.or(profile.max_directory_links),
            max_hamt_fanout: choices.max_hamt_fanout.or(profile.max_hamt_fanout),
            inline: choices.inline.or(profile.inline),
            has_attributes: false,
            skip_empty_dirs: profile.skip_empty_dirs,
            size_estimate: match sharding.estimation.as_deref() {
                None => profile.size_estimate,
                Some("block") => SizeEstimate::Block,
                Some("disabled") => SizeEstimate::Disabled,
                Some(_) => SizeEstimate::Links,
            },
        };
        let options = |flags: &AddFlags| {
            let mut options = flags.options()?;
            options.sharding.threshold = sharding.threshold.unwrap_or(options.sharding.threshold);
            Ok::<_, OptionsError>(options)
        };
        let plain = options(&flags).map_err(|error| bad(error.to_string()))?;
        flags.has_attributes = true;
        if choices.raw_leaves.is_none() {
            // Raw leaves cannot store a mode or mtime. If raw leaves are only the profile's default, turn them off for
            // entries with these attributes. If the client requested raw leaves explicitly, such entries are rejected.
            flags.raw_leaves = None;
        }
        Ok(Self { plain, with_attributes: options(&flags) })
    }

    /// Returns the options for an entry.
    ///
    /// # Errors
    /// If `attributes` is not empty and the client explicitly requested raw leaves.
    pub(super) fn of(&self, attributes: Attributes) -> Result<Options, ApiError> {
        if attributes.is_empty() {
            return Ok(self.plain);
        }
        self.with_attributes.clone().map_err(|error| ApiError::BadImport(error.to_string()))
    }
}
