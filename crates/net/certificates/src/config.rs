//! Which certificates a peer has, and where they are kept.

use crate::failures::Failures;
use crate::{Validity, certificate::Certificate, subject::Subject};
use cluster_core::naming::Secret;
use std::{fs, path::PathBuf};
use zeroize::Zeroizing;

/// Settings for certificates from an authority.
#[derive(Debug, Clone)]
pub struct CertificatesConfig {
    /// Domains, wildcards and IP addresses, in lower case.
    pub names: Vec<String>,
    /// Each authority gets a folder in it.
    pub folder: PathBuf,
    /// The URL of the authority's ACME directory.
    pub directory: String,
    /// The contact address of the account.
    pub email: Option<String>,
    /// The key ID and the key that bind a new account to one that the operator has with the authority.
    pub external_account: Option<(String, Secret)>,
    /// The program that sets TXT records.
    pub dns_command: Option<PathBuf>,
    /// Whether challenges over HTTP reach the peer.
    pub answers_http: bool,
}

/// What is on disk of one certificate.
#[derive(Debug, Clone)]
pub struct CertificateStatus {
    /// What it is for.
    pub names: String,
    /// `None` if there is no certificate.
    pub validity: Option<Validity>,
    /// Why the last order has failed, if none has succeeded since, and what to do about it.
    pub failure: Option<(String, String)>,
}

impl CertificatesConfig {
    /// Reads the state of the certificates for `names`, and changes nothing. Blocks.
    pub fn statuses(&self) -> Vec<CertificateStatus> {
        self.subjects().iter().map(|subject| self.status(subject)).collect()
    }

    /// The same for the domains that the sites had when the peer last ran.
    pub fn statuses_of_sites(&self) -> Vec<CertificateStatus> {
        let sites = fs::read_to_string(self.sites_file()).unwrap_or_default();
        sites.lines().map(|domain| self.status(&Subject(vec![domain.to_owned()]))).collect()
    }

    fn status(&self, subject: &Subject) -> CertificateStatus {
        CertificateStatus {
            names: subject.to_string(),
            validity: self.read(subject).map(|certificate| certificate.validity),
            failure: self.read_failures(subject).last().map(|last| (last.cause.clone(), last.remedy.clone())),
        }
    }

    pub(crate) fn read_failures(&self, subject: &Subject) -> Failures {
        serde_json::from_slice(&fs::read(self.failure_file(subject)).unwrap_or_default()).unwrap_or_default()
    }

    /// Returns the program if the authority checks `name` in DNS.
    pub(crate) fn dns_command_for(&self, name: &str) -> Option<&PathBuf> {
        self.dns_command.as_ref().filter(|_| name.starts_with('*') || !self.answers_http)
    }

    /// In the order of the names.
    pub(crate) fn subjects(&self) -> Vec<Subject> {
        let mut subjects: Vec<Subject> = Vec::new();
        for one in self.names.iter().map(|name| Subject(vec![name.clone()])) {
            match subjects.iter_mut().find(|known| **known == one || (known.is_of_ips() && one.is_of_ips())) {
                Some(known) => known.0.extend(one.0),
                None => subjects.push(one),
            }
        }
        for Subject(names) in &mut subjects {
            names.sort();
            names.dedup();
        }
        subjects
    }

    pub(crate) fn read(&self, subject: &Subject) -> Option<Certificate> {
        Certificate::parse(Zeroizing::new(fs::read_to_string(self.file(subject)).ok()?), subject)
    }

    /// So a certificate from a trial with a staging server is not served after the trial.
    pub(crate) fn authority_folder(&self) -> PathBuf {
        let url = self.directory.trim_start_matches("https://");
        self.folder.join(url.replace(|c: char| !c.is_ascii_alphanumeric() && !".-".contains(c), "_"))
    }

    /// It has the key and the chain, so both are replaced at once.
    pub(crate) fn file(&self, subject: &Subject) -> PathBuf {
        let name = if subject.is_of_ips() {
            "ip-addresses".to_owned()
        } else {
            subject.to_string().replace('*', "_")
        };
        self.authority_folder().join(name + ".pem")
    }

    pub(crate) fn sites_file(&self) -> PathBuf {
        self.authority_folder().join("sites")
    }

    pub(crate) fn order_file(&self, subject: &Subject) -> PathBuf {
        self.file(subject).with_extension("order")
    }

    pub(crate) fn failure_file(&self, subject: &Subject) -> PathBuf {
        self.file(subject).with_extension("failure")
    }
}
