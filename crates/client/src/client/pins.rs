//! Pins and their statuses.

use super::{Call, Client};
use crate::{Cid, ClientError, IpfsPath, Lines, Scope};
use cluster_api_types::{GlobalPinInfo, Pin, PinEdit, PinOptions, Resolved, StoredPin, VerbosePinInfo};
use http::Method;

impl Client {
    /// Pins the content at a path (`POST /pins/…`). `Ok` means that the pin is stored; [`Client::wait`] waits until the
    /// content is pinned.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn pin(&self, path: &IpfsPath, options: &PinOptions) -> Result<Pin, ClientError> {
        self.object(self.pinning(path, options)).await
    }

    /// Like [`Client::pin`]. If that replaces a pin, the result also names the options that it has lost.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn replace_pin(&self, path: &IpfsPath, options: &PinOptions) -> Result<StoredPin, ClientError> {
        self.object(Call { reports_dropped: true, ..self.pinning(path, options) }).await
    }

    /// Changes some options of a pin, and keeps the others (`PATCH /pins/{cid}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 when there is no such pin, 405 from a Go peer.
    pub async fn edit_pin(&self, cid: &Cid, edit: &PinEdit) -> Result<Pin, ClientError> {
        let call = Call::new(Method::PATCH, &format!("/pins/{cid}")).json(edit);
        self.object(Call { lifetime: edit.expire_in, ..call }).await
    }

    /// Has the peer find the CID to which a path leads (`GET /resolve`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer.
    pub async fn resolve(&self, path: &IpfsPath) -> Result<Resolved, ClientError> {
        self.object(Call::new(Method::GET, "/resolve").query([("path", path.as_str())])).await
    }

    /// Like [`Client::status`], but a token without the scope `read` gets the statuses too, without the pin's options.
    pub(crate) async fn progress(&self, cid: &Cid, scope: Scope) -> Result<VerbosePinInfo, ClientError> {
        match self.status_with_activity(cid, scope).await {
            Err(refusal) if refusal.code() == 403 => {
                let call = Call::new(Method::GET, &format!("/progress/{cid}")).query(local(scope));
                self.object(call).await.map_err(|error| if error.code() == 404 { refusal } else { error })
            }
            status => status,
        }
    }

    /// Removes a pin and returns it as it was (`DELETE /pins/…`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 when there is no such pin.
    pub async fn unpin(&self, path: &IpfsPath) -> Result<Pin, ClientError> {
        self.object(Call::new(Method::DELETE, &format!("/pins{}", path.as_str()))).await
    }

    /// Reads one entry of the pinset (`GET /allocations/{cid}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 when there is no such pin.
    pub async fn allocation(&self, cid: &Cid) -> Result<Pin, ClientError> {
        self.object(Call::new(Method::GET, &format!("/allocations/{cid}"))).await
    }

    /// Like [`Client::allocation`], but as the caller has requested the pin, without what the claims of others add.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 also when only others have pinned the CID.
    pub async fn own_pin(&self, cid: &Cid) -> Result<Pin, ClientError> {
        self.object(Call::new(Method::GET, &format!("/allocations/{cid}")).query([("own", "true")])).await
    }

    /// Lists the pinset (`GET /allocations`); `filter` is a comma-separated list of pin types, empty for all.
    ///
    /// # Errors
    /// [`ClientError`]; code 400 when the server knows none of the types.
    pub async fn allocations(&self, filter: &str) -> Result<Lines<Pin>, ClientError> {
        self.stream(Call::new(Method::GET, "/allocations").query(given("filter", filter))).await
    }

    /// Returns the status of one CID (`GET /pins/{cid}`); a CID that is not in the pinset is `unpinned`.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn status(&self, cid: &Cid, scope: Scope) -> Result<GlobalPinInfo, ClientError> {
        self.object(Call::new(Method::GET, &format!("/pins/{cid}")).query(local(scope))).await
    }

    /// Like [`Client::status`]. A [verbose](Client::verbose) client also learns how the peers' fetches are doing.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn status_with_activity(&self, cid: &Cid, scope: Scope) -> Result<VerbosePinInfo, ClientError> {
        self.object(Call::new(Method::GET, &format!("/pins/{cid}")).query(local(scope))).await
    }

    /// Returns the statuses of several CIDs (`GET /pins?cids=`). They arrive in any order.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn status_of(&self, cids: &[Cid], scope: Scope) -> Result<Lines<GlobalPinInfo>, ClientError> {
        let list = cids.iter().map(Cid::to_string).collect::<Vec<_>>().join(",");
        let query = given("cids", &list).chain(local(scope));
        self.stream(Call::new(Method::GET, "/pins").query(query)).await
    }

    /// Lists the statuses of all pins (`GET /pins`); `filter` is a comma-separated list of statuses, empty for all.
    ///
    /// # Errors
    /// [`ClientError`]; code 400 when the server knows none of the statuses.
    pub async fn status_all(&self, filter: &str, scope: Scope) -> Result<Lines<GlobalPinInfo>, ClientError> {
        let query = given("filter", filter).chain(local(scope));
        self.stream(Call::new(Method::GET, "/pins").query(query)).await
    }

    /// Retries one CID on the peers where it failed (`POST /pins/{cid}/recover`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn recover(&self, cid: &Cid, scope: Scope) -> Result<GlobalPinInfo, ClientError> {
        self.object(Call::new(Method::POST, &format!("/pins/{cid}/recover")).query(local(scope))).await
    }

    /// Retries every CID that failed and lists those that were queued again (`POST /pins/recover`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn recover_all(&self, scope: Scope) -> Result<Lines<GlobalPinInfo>, ClientError> {
        self.stream(Call::new(Method::POST, "/pins/recover").query(local(scope))).await
    }

    fn pinning(&self, path: &IpfsPath, options: &PinOptions) -> Call {
        let query = options.to_query();
        let call = Call::new(Method::POST, &format!("/pins{}", path.as_str()));
        call.query(query.iter().map(|(k, v)| (k.as_str(), v.as_str())))
    }
}

/// Yields the query parameter `(key, value)`, or nothing if `value` is empty.
fn given<'a>(key: &'a str, value: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    (!value.is_empty()).then_some((key, value)).into_iter()
}

/// Returns the query parameter `local=true` for [`Scope::Local`]. Servers accept no other value than `true`
/// (reference/rest-api.md#answers-and-errors).
pub(super) fn local<'a>(scope: Scope) -> impl Iterator<Item = (&'a str, &'a str)> {
    (scope == Scope::Local).then_some(("local", "true")).into_iter()
}
