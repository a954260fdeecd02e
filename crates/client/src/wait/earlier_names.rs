//! The names that earlier releases gave to [`WaitProgress`] and its method. Programs written with them keep working.

use super::{WaitError, WaitFor, WaitProgress};
use crate::Client;
use cluster_api_types::GlobalPinInfo;

/// The earlier form of [`WaitProgress`].
#[doc(hidden)]
#[derive(Debug)]
pub struct Look<'a> {
    pub info: &'a GlobalPinInfo,
    pub there: usize,
    pub needed: usize,
}

impl Client {
    /// The earlier name of [`Client::wait_with_progress`].
    #[doc(hidden)]
    pub async fn wait_and_tell(
        &self,
        wait: &WaitFor,
        mut on_look: impl FnMut(&Look<'_>),
    ) -> Result<GlobalPinInfo, WaitError> {
        self.wait_with_progress(wait, |&WaitProgress { info, reached, needed }| {
            on_look(&Look { info, there: reached, needed });
        })
        .await
    }
}
