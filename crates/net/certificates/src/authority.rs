//! Orders one certificate by ACME (RFC 8555).

use crate::{
    Certificates, OtherPeers,
    certificate::Certificate,
    certificates::Slot,
    dns_command::{self, TxtRecord},
};
use bytes::Bytes;
use cluster_core::{ErrorChain, ports::BoxFuture};
use http_body_util::BodyExt;
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Error, HttpClient, Identifier,
    NewAccount, NewOrder, Order, OrderStatus, Problem, RetryPolicy,
};
use std::{fs, io, path::PathBuf, time::Duration};
use tokio::sync::Mutex;
use zeroize::Zeroizing;

const REQUEST_LIMIT: Duration = Duration::from_secs(30);

/// How the authority is asked whether it has checked the names, or has made the certificate.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_mins(3));

/// Let's Encrypt has certificates for IP addresses only under this profile.
const PROFILE_FOR_IPS: &str = "shortlived";

/// Why there is no new certificate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OrderError {
    #[error("the authority says: {}", .0.detail.as_deref().or(.0.r#type.as_deref()).unwrap_or("no"))]
    Refused(Problem),
    #[error("cannot talk with the authority: {}", ErrorChain(.0))]
    Talk(Error),
    #[error("the authority offers no challenge that this peer can answer")]
    NoChallenge,
    #[error("api.https.dns_command ({0}) has failed: {1}")]
    DnsCommand(PathBuf, io::Error),
    #[error("cannot store the account: {0}")]
    Account(io::Error),
    #[error("the authority has sent no certificate for this name")]
    NoCertificate,
}

impl OrderError {
    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            Self::Refused(_) | Self::NoChallenge | Self::NoCertificate => {
                "see that the name leads to this peer and that port 80 is open, or that api.https.dns_command waits for DNS. \
                 A follower needs a name of its own"
            }
            Self::Talk(_) => "see that this machine can reach api.https.acme_directory",
            Self::DnsCommand(..) => "run it by hand with: present _acme-challenge.<name>. <any text>",
            Self::Account(_) => "see that the peer can write to its folder `certificates`",
        }
    }
}

impl From<Error> for OrderError {
    fn from(error: Error) -> Self {
        match error {
            Error::Api(problem) => Self::Refused(problem),
            other => Self::Talk(other),
        }
    }
}

pub(crate) struct Authority<'a> {
    certificates: &'a Certificates,
    others: &'a dyn OtherPeers,
    /// Held while the account is read or made, so that there is only one.
    account_file: Mutex<PathBuf>,
}

impl<'a> Authority<'a> {
    pub(crate) fn new(certificates: &'a Certificates, others: &'a dyn OtherPeers) -> Self {
        Self {
            certificates,
            others,
            account_file: Mutex::new(certificates.config.authority_folder().join("account.json")),
        }
    }

    pub(crate) async fn order(&self, slot: &Slot) -> Result<Certificate, OrderError> {
        let mut order = match self.new_order(slot).await {
            Err(OrderError::Refused(problem))
                if problem.r#type.as_ref().is_some_and(|kind| kind.ends_with(":accountDoesNotExist")) =>
            {
                fs::remove_file(&*self.account_file.lock().await).map_err(OrderError::Account)?;
                self.new_order(slot).await?
            }
            order => order?,
        };
        let mut records = Vec::new();
        let proven = self.prove(slot, &mut order, &mut records).await;
        for (program, record) in self.certificates.config.dns_command.iter().cycle().zip(&records) {
            if let Err(error) = dns_command::run(program, "cleanup", record).await {
                tracing::warn!(target: "https", record = record.name, %error, "api.https.dns_command has not removed its record");
            }
        }
        proven?;
        let key = Zeroizing::new(order.finalize().await?);
        let pem = [key.as_str(), &order.poll_certificate(&POLLING).await?].concat();
        Certificate::parse(pem.into(), &slot.subject).ok_or(OrderError::NoCertificate)
    }

    async fn new_order(&self, slot: &Slot) -> Result<Order, OrderError> {
        let identifier =
            |name: &String| name.parse().map_or_else(|_| Identifier::Dns(name.clone()), Identifier::Ip);
        let (account, identifiers) =
            (self.account().await?, Vec::from_iter(slot.subject.0.iter().map(identifier)));
        let mut order = NewOrder::new(&identifiers);
        if slot.subject.is_of_ips() && account.profiles().any(|profile| profile.name == PROFILE_FOR_IPS) {
            order = order.profile(PROFILE_FOR_IPS);
        }
        Ok(account.new_order(&order).await?)
    }

    async fn account(&self) -> Result<Account, OrderError> {
        let (file, config) = (self.account_file.lock().await, &self.certificates.config);
        cluster_runtime::choose_tls_cryptography();
        let client = reqwest::Client::builder()
            .user_agent(cluster_runtime::USER_AGENT)
            .timeout(REQUEST_LIMIT)
            .build()
            .map_err(other)?;
        let builder = Account::builder_with_http(Box::new(Http(client)));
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
        let (account, credentials) = builder.create(&new, config.directory.clone(), None).await?;
        let text = serde_json::to_string(&credentials).map_err(Error::from)?;
        self.certificates.write(file.clone(), text.into()).await.map_err(OrderError::Account)?;
        Ok(account)
    }

    /// Answers a challenge for each name, and waits for the verdict. The `records` that it sets are left to be removed.
    async fn prove(
        &self,
        slot: &Slot,
        order: &mut Order,
        records: &mut Vec<TxtRecord>,
    ) -> Result<(), OrderError> {
        let (config, name) = (&self.certificates.config, &slot.subject.0[0]);
        let program = config.dns_command.as_ref().filter(|_| name.starts_with('*') || !config.answers_http);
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
        // The challenge tells better than the order what went wrong.
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            let challenges = &authorization.refresh().await?.challenges;
            challenges
                .iter()
                .find_map(|one| one.error.clone())
                .map_or(Ok(()), |problem| Err(OrderError::Refused(problem)))?;
        }
        Err(verdict.map_or_else(OrderError::from, |_| OrderError::NoCertificate))
    }
}

/// With this, requests trust the same authorities and use the same proxy as all others of the peer.
struct Http(reqwest::Client);

impl HttpClient for Http {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let client = self.0.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = http::Request::from_parts(head, body.to_bytes()).try_into().map_err(other)?;
            Ok(http::Response::from(client.execute(request).await.map_err(other)?).into())
        })
    }
}

fn other(error: reqwest::Error) -> Error {
    Error::Other(error.into())
}
