//! The ports that a cluster peer offers to its API servers.
//!
//! # Cancel safety
//! Dropping a future or stream of any of them discards the result, but a requested change may still be applied.

pub use super::{
    api_error::ApiError,
    ipfs_path::{IpfsPath, PathError},
    peer_info::PeerInfo,
    pin_request::PinRequest,
    pin_status::{FetchProgress, GlobalPinStatus, LocalPinStatus, PinActivity, PinStatusOnPeer, ShardCounts},
    rpc::RepoGc,
    scope::Scope,
};

use super::{BoxFuture, BoxStream};
use std::sync::Arc;

/// The result of an API operation.
pub type Answer<'a, T> = BoxFuture<'a, Result<T, ApiError>>;

/// Pages of at most a few thousand items, of which only one is in memory at a time. Pins come in key order.
pub type Pages<T> = BoxStream<'static, Result<Vec<T>, ApiError>>;

/// A port that [`ClusterApi`] can have.
pub trait ApiPort: Send + Sync + 'static {
    /// Returns the port.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if `api` lacks it.
    fn of(api: &ClusterApi) -> Result<&Arc<Self>, ApiError>;
}

macro_rules! ports {
    (required { $($required:ident: $required_port:ident,)* } optional { $($optional:ident: $optional_port:ident,)* }) => {
        /// The cluster as one caller sees it. The operator sees all of it, and a tenant [only what is its own](super::TenantApi::admit).
        #[derive(Clone)]
        pub struct ClusterApi {
            $(
                #[doc = concat!("See [`super::", stringify!($required_port), "`].")]
                pub $required: Arc<dyn super::$required_port>,
            )*
            /// The ports that a tenant's view or a test's fake may lack.
            pub optional: OptionalPorts,
        }

        /// See [`ClusterApi::optional`].
        #[derive(Clone, Default)]
        pub struct OptionalPorts {
            $(
                #[doc = concat!("See [`super::", stringify!($optional_port), "`].")]
                pub $optional: Option<Arc<dyn super::$optional_port>>,
            )*
        }

        impl ClusterApi {
            $(
                #[doc = concat!("Returns the [`super::", stringify!($optional_port), "`], or [`ApiError::Unsupported`].")]
                pub fn $optional(&self) -> Result<&Arc<dyn super::$optional_port>, ApiError> {
                    self.optional.$optional.as_ref().ok_or(ApiError::Unsupported { what: "this request" })
                }
            )*
        }

        $(impl ApiPort for dyn super::$required_port {
            fn of(api: &ClusterApi) -> Result<&Arc<Self>, ApiError> {
                Ok(&api.$required)
            }
        })*

        $(impl ApiPort for dyn super::$optional_port {
            fn of(api: &ClusterApi) -> Result<&Arc<Self>, ApiError> {
                api.$optional()
            }
        })*
    };
}

ports! {
    required {
        consistency: ConsistencyApi,
        peers: PeerApi,
        pins: PinApi,
        pinset: PinsetApi,
        statuses: StatusApi,
        uploads: AddApi,
    }
    optional {
        audit: AuditApi,
        backups: BackupApi,
        content: ContentApi,
        disks: DiskApi,
        endpoints: EndpointApi,
        files: FilesApi,
        followers: FollowerApi,
        health: HealthApi,
        history: HistoryApi,
        invitations: InvitationApi,
        membership: MembershipApi,
        names: NameApi,
        own_claims: ClaimApi,
        placement: PlacementApi,
        repairs: RepairApi,
        restores: RestoreApi,
        secrets: SecretApi,
        settings: SettingsApi,
        shards: ShardApi,
        takedowns: TakedownApi,
        tenants: TenantApi,
        tokens: TokenApi,
    }
}
