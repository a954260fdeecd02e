//! Checks that a recording has everything that the program changed in its folder.

use super::{
    cut::{Cut, Loss, NameModel},
    disk::Disk,
    error::PowercutError,
    folder_diff,
    recording::Recording,
};
use std::path::Path;

impl Recording {
    /// Checks that the recording is complete: replaying it into the empty folder `scratch` must reproduce the folder
    /// `real` byte for byte.
    ///
    /// # Errors
    /// [`PowercutError::Unfaithful`] with the first difference.
    pub fn verify(&self, real: &Path, scratch: &Path) -> Result<(), PowercutError> {
        let cut = Cut { position: self.last(), loss: Loss::Nothing, names: NameModel::Strict, seed: 0 };
        Disk::after(self, &cut).write(scratch)?;
        match folder_diff::difference(real, scratch)? {
            Some(difference) => Err(PowercutError::Unfaithful { difference }),
            None => Ok(()),
        }
    }
}
