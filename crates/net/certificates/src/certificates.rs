//! The certificates that a peer serves, and the challenges that it answers.

use crate::failures::Failures;
use crate::{CertificatesConfig, certificate::Certificate, subject::Subject};
use cluster_core::{UnixMillis, ports::name_api::CertificateState};
use cluster_runtime::{PRIVATE, make_private_folder, now, replace_file};
use parking_lot::Mutex;
use rustls::{
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use std::{
    collections::{BTreeMap, VecDeque},
    fmt, fs, io,
    path::PathBuf,
    sync::Arc,
};
use tokio::sync::watch;
use zeroize::Zeroizing;

/// How many challenges are remembered. Each is needed only for seconds.
const MAX_CHALLENGES: usize = 256;

/// A name for which the peer has a valid certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServedName {
    /// A domain, a wildcard or an IP address.
    pub name: String,
    /// Whether another peer has listed it too, so that it may lead to that one.
    pub is_shared: bool,
}

/// The certificates of a peer. As a resolver for TLS, it always gives the newest ones.
pub struct Certificates {
    pub(crate) config: CertificatesConfig,
    pub(crate) slots: Vec<Arc<Slot>>,
    /// Those of the domains that the cluster's names have, and the configuration lacks.
    pub(crate) of_sites: Mutex<BTreeMap<String, Arc<Slot>>>,
    /// Tokens with their answers, the newest first.
    challenges: Mutex<VecDeque<(String, String)>>,
    served: watch::Sender<Vec<ServedName>>,
}

pub(crate) struct Slot {
    pub(crate) subject: Subject,
    pub(crate) state: Mutex<State>,
    /// Ends the sleep of its job.
    pub(crate) wake: tokio::sync::Notify,
}

#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) certificate: Option<Arc<Certificate>>,
    /// When the authority wants it renewed.
    pub(crate) suggested: Option<UnixMillis>,
    pub(crate) failures: Failures,
    /// Whether a user has asked for the next order.
    pub(crate) is_forced: bool,
    pub(crate) is_ordering: bool,
    pub(crate) is_shared: bool,
}

impl Slot {
    pub(crate) fn open(config: &CertificatesConfig, subject: Subject) -> Arc<Self> {
        let state = State {
            certificate: config.read(&subject).map(Arc::new),
            failures: config.read_failures(&subject),
            ..State::default()
        };
        if state.certificate.is_none() && config.file(&subject).exists() {
            tracing::warn!(target: "https", names = %subject, "the stored certificate is damaged, or for other names; replacing it");
        }
        Arc::new(Self { subject, state: Mutex::new(state), wake: Default::default() })
    }

    pub(crate) fn certificate(&self) -> Option<Arc<Certificate>> {
        self.state.lock().certificate.clone()
    }

    /// Returns when a new certificate is due. The authority can only bring that forward.
    pub(crate) fn due(&self) -> UnixMillis {
        let state = self.state.lock();
        let usual = state.certificate.as_ref().map_or(UnixMillis(0), |it| it.validity.renewal());
        state.suggested.map_or(usual, |suggested| suggested.min(usual))
    }
}

impl Certificates {
    /// Reads the stored certificates. Those that are missing or damaged are ordered by [`Certificates::renew`].
    pub fn open(config: CertificatesConfig) -> Self {
        let slots = config.subjects().into_iter().map(|subject| Slot::open(&config, subject)).collect();
        Self {
            config,
            slots,
            of_sites: Mutex::default(),
            challenges: Mutex::default(),
            served: watch::Sender::default(),
        }
    }

    /// Returns the names that have a valid certificate, in the order of the configuration.
    pub fn served(&self) -> watch::Receiver<Vec<ServedName>> {
        self.served.subscribe()
    }

    /// Describes the certificates. First ends the backoff of the one named `retry`, or with `*` of all.
    pub fn states(&self, retry: Option<&str>) -> Vec<CertificateState> {
        let describe = |slot: &Arc<Slot>| {
            let name = slot.subject.to_string();
            let due = slot.due();
            let mut state = slot.state.lock();
            if due <= now()
                && (retry == Some("*") || (retry == Some(&name) && state.failures.may_retry(now())))
            {
                state.failures.retry();
                state.is_forced = true;
                slot.wake.notify_one();
            }
            let last = state.failures.last().cloned().unwrap_or_default();
            CertificateState {
                name,
                expires: state.certificate.as_ref().map(|it| it.validity.until.0),
                next_order: Some(due.max(state.failures.next_attempt()).0),
                error: last.cause,
                remedy: last.remedy,
            }
        };
        self.slots.iter().chain(self.of_sites.lock().values()).map(describe).collect()
    }

    /// Returns the answer to a challenge of the authority, for an order of this peer or of another behind the same name.
    pub fn answer_to(&self, token: &str) -> Option<String> {
        self.challenges.lock().iter().find(|(known, _)| known == token).map(|(_, answer)| answer.clone())
    }

    pub(crate) fn add_challenge(&self, token: String, answer: String) {
        let mut challenges = self.challenges.lock();
        challenges.truncate(MAX_CHALLENGES - 1);
        challenges.push_front((token, answer));
    }

    /// Serves `certificate` from the next handshake on, and stores it.
    pub(crate) async fn take(&self, slot: &Slot, certificate: Certificate) {
        let pem = certificate.pem.clone();
        {
            let state = &mut *slot.state.lock();
            state.certificate = Some(Arc::new(certificate));
            state.suggested = None;
            state.failures = Failures::default();
        }
        match self.write(self.config.file(&slot.subject), pem).await {
            Ok(()) => {
                _ = [self.config.failure_file(&slot.subject), self.config.order_file(&slot.subject)]
                    .map(fs::remove_file)
            }
            Err(error) => tracing::warn!(
                target: "https", names = %slot.subject, %error,
                "cannot store the new certificate, so it lasts only until the peer stops"
            ),
        }
    }

    pub(crate) async fn write(&self, path: PathBuf, text: Zeroizing<String>) -> io::Result<()> {
        let folder = self.config.authority_folder();
        let write =
            move || make_private_folder(&folder).and_then(|()| replace_file(&path, PRIVATE, text.as_bytes()));
        cluster_runtime::blocking(write).await.map_err(io::Error::other)?
    }

    pub(crate) fn update_served(&self) {
        let mut served = Vec::new();
        for Slot { subject, state, .. } in self.slots.iter().map(|slot| &**slot) {
            let State { certificate, is_shared, .. } = state.lock().clone();
            if certificate.is_some_and(|certificate| certificate.validity.until > now()) {
                served.extend(subject.0.iter().map(|name| ServedName { name: name.clone(), is_shared }));
            }
        }
        self.served.send_if_modified(|before| std::mem::replace(before, served) != *before);
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().unwrap_or_default();
        let wildcard = name.split_once('.').map(|(_, parent)| format!("*.{parent}")).unwrap_or_default();
        let exact = self.slots.iter().filter(|slot| slot.subject.0[0] == name);
        let wide = self.slots.iter().filter(|slot| slot.subject.0[0] == wildcard);
        let of_site = self.of_sites.lock().get(name).cloned();
        let of_ips = self.slots.iter().filter(|slot| slot.subject.is_of_ips());
        // With another name's certificate, a client at least says what is wrong.
        let mut best_first = exact.chain(wide).chain(&of_site).chain(of_ips).chain(&self.slots);
        best_first.find_map(|slot| slot.certificate()).map(|certificate| certificate.key.clone())
    }
}

impl fmt::Debug for Certificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Certificates").field("names", &self.config.names).finish_non_exhaustive()
    }
}
