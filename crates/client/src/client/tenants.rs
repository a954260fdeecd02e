//! Tenants, their tokens and their usage. A Go peer answers all of these with code 404 or 405.

use super::{Answer, Call, Client};
use crate::{ClientError, IpfsPath, Lines, lines::read_whole};
use bytes::Bytes;
use cluster_api_types::{DayUsage, Pin, Tenant, TenantEdit, Token, TokenInfo};
use http::Method;

/// Whose usage to return, and for which days. An empty text gives the default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct UsageFilter {
    /// Only this tenant.
    pub tenant: String,
    /// The first day, such as `2026-01-01`. The default gives 30 days.
    pub from: String,
    /// The last day. The default is today.
    pub to: String,
}

impl UsageFilter {
    fn call(&self) -> Call {
        Call::new(Method::GET, "/usage").query([
            ("tenant", &*self.tenant),
            ("from", &self.from),
            ("to", &self.to),
        ])
    }
}

impl Client {
    /// Makes a tenant (`POST /tenants/{name}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if the name is taken.
    pub async fn create_tenant(&self, name: &str, limits: &TenantEdit) -> Result<Tenant, ClientError> {
        self.object(Call::new(Method::POST, "/tenants").segment(name).json(limits)).await
    }

    /// Changes, suspends or resumes a tenant (`PATCH /tenants/{name}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown name.
    pub async fn edit_tenant(&self, name: &str, edit: &TenantEdit) -> Result<Tenant, ClientError> {
        self.object(Call::new(Method::PATCH, "/tenants").segment(name).json(edit)).await
    }

    /// Removes a tenant and its tokens (`DELETE /tenants/{name}`). `force` unpins what it has.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if it has pins, and `force` is not set.
    pub async fn remove_tenant(&self, name: &str, force: bool) -> Result<(), ClientError> {
        self.nothing(
            Call::new(Method::DELETE, "/tenants").segment(name).query(force.then_some(("force", "true"))),
        )
        .await
    }

    /// Undoes the removal of a tenant (`POST /tenants/{name}/restore`). Its tokens stay revoked.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 after 7 days, or if another tenant has its name.
    pub async fn restore_tenant(&self, name: &str) -> Result<Tenant, ClientError> {
        self.object(Call::new(Method::POST, "/tenants").segment(name).segment("restore")).await
    }

    /// Returns a tenant with what it uses now (`GET /tenants/{name}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown name.
    pub async fn tenant(&self, name: &str) -> Result<Tenant, ClientError> {
        self.object(Call::new(Method::GET, "/tenants").segment(name)).await
    }

    /// Lists the tenants (`GET /tenants`). A tenant gets only itself.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn tenants(&self) -> Result<Lines<Tenant>, ClientError> {
        self.stream(Call::new(Method::GET, "/tenants")).await
    }

    /// Lists the owners that have data, but are not known as tenants, with their IDs as names (`GET /tenants?orphans=true`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn orphans(&self) -> Result<Lines<Tenant>, ClientError> {
        self.stream(Call::new(Method::GET, "/tenants").query([("orphans", "true")])).await
    }

    /// Like [`Client::tenants`], as CSV.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn tenants_csv(&self) -> Result<Bytes, ClientError> {
        self.csv(Call::new(Method::GET, "/tenants")).await
    }

    /// Lists the highest usage of each day (`GET /usage`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn usage(&self, filter: &UsageFilter) -> Result<Lines<DayUsage>, ClientError> {
        self.stream(filter.call()).await
    }

    /// Like [`Client::usage`], as CSV.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn usage_csv(&self, filter: &UsageFilter) -> Result<Bytes, ClientError> {
        self.csv(filter.call()).await
    }

    async fn csv(&self, call: Call) -> Result<Bytes, ClientError> {
        let Answer { host, request, body, .. } = self.send(call.query([("format", "csv")])).await?;
        read_whole(body, &host, &request).await
    }

    /// Like [`Client::create_token`], for a tenant.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown tenant.
    pub async fn create_tenant_token(
        &self,
        tenant: &str,
        name: &str,
        scopes: &str,
        expires: Option<&str>,
    ) -> Result<Token, ClientError> {
        let call = Call::new(Method::POST, "/tenants").segment(tenant).segment("tokens").segment(name);
        self.object(call.query([("scope", scopes), ("expires", expires.unwrap_or_default())])).await
    }

    /// Lists the tokens of a tenant (`GET /tenants/{name}/tokens`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn tenant_tokens(&self, tenant: &str) -> Result<Lines<TokenInfo>, ClientError> {
        self.stream(Call::new(Method::GET, "/tenants").segment(tenant).segment("tokens")).await
    }

    /// Like [`Client::revoke_token`], for a token of a tenant.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown name.
    pub async fn revoke_tenant_token(&self, tenant: &str, name: &str) -> Result<(), ClientError> {
        self.revoke_token_of(Some(tenant), name).await.map(drop)
    }

    /// Like [`Client::unpin`], and also ends the pins that tenants have of the CID.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 when there is no such pin.
    pub async fn unpin_by_force(&self, path: &IpfsPath) -> Result<Pin, ClientError> {
        self.object(Call::new(Method::DELETE, &format!("/pins{}", path.as_str())).query([("force", "true")]))
            .await
    }
}
