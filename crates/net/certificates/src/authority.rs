//! Orders one certificate by ACME (RFC 8555).

use crate::{
    Certificates, OtherPeers,
    certificate::Certificate,
    certificates::Slot,
    dns_command::{self, TxtRecord},
};
use crate::{order_error::OrderError, renewal_info::RenewalInfo, transport::Transport};
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Error, ExternalAccountKey, Identifier, NewAccount, NewOrder,
    Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use serde::{Deserialize, Serialize};
use std::{fs, path::PathBuf, time::Duration};
use tokio::sync::{Mutex, Semaphore};
use zeroize::Zeroizing;

/// How the authority is asked whether it has checked the names, or has made the certificate.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_mins(3));

/// How many orders run at once; the others wait in line. Authorities limit requests and pending authorizations.
const MAX_ORDERS: usize = 4;

/// Let's Encrypt has certificates for IP addresses only under this profile.
const PROFILE_FOR_IPS: &str = "shortlived";

/// An order that may have been issued already. It is stored before the authority gets its key, and resumed after any failure.
#[derive(Serialize, Deserialize)]
struct StoredOrder {
    url: String,
    key: String,
}

pub(crate) struct Authority<'a> {
    certificates: &'a Certificates,
    others: &'a dyn OtherPeers,
    /// Held while the account is read or made, so that there is only one.
    account_file: Mutex<PathBuf>,
    orders: Semaphore,
    pub(crate) renewal_info: RenewalInfo,
}

impl<'a> Authority<'a> {
    pub(crate) fn new(certificates: &'a Certificates, others: &'a dyn OtherPeers) -> Self {
        Self {
            certificates,
            others,
            account_file: Mutex::new(certificates.config.authority_folder().join("account.json")),
            orders: Semaphore::new(MAX_ORDERS),
            renewal_info: RenewalInfo::new(certificates.config.directory.clone()),
        }
    }

    /// Gets a certificate. After a failure, also returns the authority's `Retry-After`.
    pub(crate) async fn order(&self, slot: &Slot) -> Result<Certificate, (OrderError, Option<Duration>)> {
        let stored = fs::read(self.certificates.config.order_file(&slot.subject))
            .map(Zeroizing::new)
            .unwrap_or_default();
        let stored = serde_json::from_slice::<StoredOrder>(&stored).ok();
        if stored.is_none() {
            self.certificates.check_dns(slot, self.others).await.map_err(|error| (error, None))?;
        }
        // After the check, so that names which lead nowhere do not hold up the others.
        let _permit = self.orders.acquire().await;
        let http = Transport::new().map_err(|error| (OrderError::Talk(error), None))?;
        Box::pin(self.complete(slot, stored, &http)).await.map_err(|error| (error, *http.retry_after.lock()))
    }

    async fn complete(
        &self,
        slot: &Slot,
        stored: Option<StoredOrder>,
        http: &Transport,
    ) -> Result<Certificate, OrderError> {
        let file = self.certificates.config.order_file(&slot.subject);
        let (mut order, key) = if let Some(resumed) = self.resume(stored, http).await? {
            resumed
        } else {
            _ = fs::remove_file(&file);
            let order = self.validated_order(slot, http).await?;
            let key = KeyPair::generate()?;
            let text =
                serde_json::to_string(&StoredOrder { url: order.url().to_owned(), key: key.serialize_pem() })
                    .map_err(Error::from)?;
            self.certificates.write(file.clone(), text.into()).await.map_err(OrderError::Storage)?;
            (order, key)
        };
        if order.state().status == OrderStatus::Ready {
            let mut request = CertificateParams::new(slot.subject.0.clone())?;
            request.distinguished_name = DistinguishedName::new();
            order.finalize_csr(request.serialize_request(&key)?.der()).await?;
        }
        let chain = order.poll_certificate(&POLLING).await?;
        let certificate = Certificate::parse((key.serialize_pem() + &chain).into(), &slot.subject);
        // A download that is cut short is worth repeating, but not a whole one for other names.
        if certificate.is_none() && crate::Validity::of_pem(chain.as_bytes()).is_some() {
            _ = fs::remove_file(file);
        }
        certificate.ok_or(OrderError::NoCertificate)
    }

    /// Returns `None` if the authority has dropped the order.
    async fn resume(
        &self,
        stored: Option<StoredOrder>,
        http: &Transport,
    ) -> Result<Option<(Order, KeyPair)>, OrderError> {
        let Some(StoredOrder { url, key }) = stored else { return Ok(None) };
        match self.account(http).await?.order(url).await.map_err(OrderError::from) {
            Ok(mut order) => Ok((order.state().status != OrderStatus::Invalid)
                .then_some(order)
                .zip(KeyPair::from_pem(&key).ok())),
            Err(error @ OrderError::Refused(_)) if !error.is("rateLimited") => Ok(None),
            Err(_) if *http.status.lock() == http::StatusCode::NOT_FOUND => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn validated_order(&self, slot: &Slot, http: &Transport) -> Result<Order, OrderError> {
        // An order that names the certificate which it replaces is exempt from rate limits.
        let replaced = slot.certificate().filter(|_| slot.state.lock().suggested.is_some());
        let mut order = match self.new_order(slot, replaced.as_deref(), http).await {
            Err(error) if error.is("accountDoesNotExist") => {
                _ = fs::remove_file(&*self.account_file.lock().await);
                self.new_order(slot, None, http).await?
            }
            // The account of another peer may have ordered that one.
            Err(_) if replaced.is_some() && http.retry_after.lock().is_none() => {
                self.new_order(slot, None, http).await?
            }
            order => order?,
        };
        let mut records = Vec::new();
        let proven = self.prove(slot, &mut order, &mut records, http).await;
        for (program, record) in self.certificates.config.dns_command.iter().cycle().zip(&records) {
            if let Err(error) = dns_command::run(program, "cleanup", record).await {
                tracing::warn!(target: "https", record = record.name, %error, "api.https.dns_command has not removed its record");
            }
        }
        proven.map(|()| order)
    }

    async fn new_order(
        &self,
        slot: &Slot,
        replaced: Option<&Certificate>,
        http: &Transport,
    ) -> Result<Order, OrderError> {
        let identifier =
            |name: &String| name.parse().map_or_else(|_| Identifier::Dns(name.clone()), Identifier::Ip);
        let account = self.account(http).await?;
        let identifiers = Vec::from_iter(slot.subject.0.iter().map(identifier));
        let mut order = replaced
            .and_then(Certificate::identifier)
            .into_iter()
            .fold(NewOrder::new(&identifiers), NewOrder::replaces);
        if slot.subject.is_of_ips() && account.profiles().any(|profile| profile.name == PROFILE_FOR_IPS) {
            order = order.profile(PROFILE_FOR_IPS);
        }
        Ok(account.new_order(&order).await?)
    }

    async fn account(&self, http: &Transport) -> Result<Account, OrderError> {
        let file = self.account_file.lock().await;
        let config = &self.certificates.config;
        let builder = Account::builder_with_http(Box::new(http.clone()));
        // Nothing is lost with an account, so a damaged one is replaced.
        if let Ok(stored) = serde_json::from_slice(&Zeroizing::new(fs::read(&*file).unwrap_or_default())) {
            return Ok(builder.from_credentials(stored).await?);
        }
        let contact = config.email.as_ref().map(|email| format!("mailto:{email}"));
        let contact = contact.as_deref();
        let new = NewAccount {
            contact: contact.as_slice(),
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let binding =
            config.external_account.as_ref().map(|(id, key)| ExternalAccountKey::new(id.clone(), &key.0));
        let (account, credentials) = builder
            .create(&new, config.directory.clone(), binding.as_ref())
            .await
            .map_err(|error| match error.into() {
            OrderError::Refused(problem) => OrderError::NoAccount(problem),
            other => other,
        })?;
        let text = serde_json::to_string(&credentials).map_err(Error::from)?;
        self.certificates.write(file.clone(), text.into()).await.map_err(OrderError::Storage)?;
        Ok(account)
    }

    /// Answers a challenge for each name, and waits for the verdict. The `records` that it sets are left to be removed.
    async fn prove(
        &self,
        slot: &Slot,
        order: &mut Order,
        records: &mut Vec<TxtRecord>,
        http: &Transport,
    ) -> Result<(), OrderError> {
        let config = &self.certificates.config;
        let name = &slot.subject.0[0];
        let program = config.dns_command_for(name);
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status == AuthorizationStatus::Valid {
                continue;
            }
            let kind = if program.is_some() { ChallengeType::Dns01 } else { ChallengeType::Http01 };
            let mut challenge = authorization.challenge(kind).ok_or(OrderError::NoChallenge)?;
            let answer = challenge.key_authorization();
            if let Some(program) = program {
                let name = format!("_acme-challenge.{}.", name.trim_start_matches("*."));
                let record = TxtRecord { name, value: answer.dns_value() };
                let set = dns_command::run(program, "present", &record).await;
                // A program that fails may have done a part.
                records.extend(program.exists().then_some(record));
                set.map_err(|error| OrderError::DnsCommand(program.clone(), error))?;
            } else {
                self.certificates.share_challenge(slot, self.others, &challenge.token, answer.as_str()).await;
            }
            challenge.set_ready().await?;
        }
        let verdict = order.poll_ready(&POLLING).await;
        if let Ok(OrderStatus::Ready) = verdict {
            return Ok(());
        }
        if http.retry_after.lock().is_some() {
            return Ok(verdict.map(drop)?);
        }
        // The challenge tells better than the order what went wrong.
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            let challenges = &authorization.refresh().await?.challenges;
            challenges
                .iter()
                .find_map(|one| one.error.clone())
                .map_or(Ok(()), |problem| Err(OrderError::Refused(problem.into())))?;
        }
        Err(verdict.map_or_else(OrderError::from, |_| OrderError::NoCertificate))
    }
}
