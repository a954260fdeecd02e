//! Why there is no new certificate.

use cluster_core::ErrorChain;
use instant_acme::{Error, Problem};
use std::{io, path::PathBuf};

#[derive(Debug, thiserror::Error)]
pub(crate) enum OrderError {
    #[error("the name has no address in DNS, so nothing was ordered")]
    NoAddress,
    #[error("the name leads to another web server, so nothing was ordered")]
    OtherServer,
    #[error("the authority says: {}", .0.detail.as_deref().or(.0.r#type.as_deref()).unwrap_or("no"))]
    Refused(Box<Problem>),
    #[error("cannot talk with the authority: {}", ErrorChain(.0))]
    Talk(Box<Error>),
    #[error("the authority makes no account: {0}")]
    NoAccount(Box<Problem>),
    #[error("the authority offers no challenge that this peer can answer")]
    NoChallenge,
    #[error("api.https.dns_command ({0}) has failed: {1}")]
    DnsCommand(PathBuf, io::Error),
    #[error("cannot store the account or the order: {0}")]
    Storage(io::Error),
    #[error("cannot make a key: {0}")]
    Key(#[from] rcgen::Error),
    #[error("the authority has sent no certificate for this name")]
    NoCertificate,
}

impl OrderError {
    /// Returns whether the authority has refused with this type of problem (RFC 8555, section 6.7).
    pub(crate) fn is(&self, kind: &str) -> bool {
        matches!(self, Self::Refused(problem) if has_type(problem, kind))
    }

    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            Self::NoAddress | Self::OtherServer => {
                "let the name lead to the peers with HTTPS. A follower needs a name of its own"
            }
            _ if self.is("rateLimited") => "wait until the authority's rate limit has passed",
            _ if self.is("caa") => "allow the authority in the name's CAA records",
            Self::Refused(_) | Self::NoChallenge | Self::NoCertificate => {
                "see that each address of the name leads to a peer whose port 80 is open, or that api.https.dns_command waits for DNS"
            }
            Self::Talk(_) => "see that this machine can reach api.https.acme_directory",
            Self::NoAccount(_) => "check acme_email, acme_eab_id and acme_eab_key in api.https",
            Self::DnsCommand(..) => "run it by hand with: present _acme-challenge.<name>. <any text>",
            Self::Storage(_) | Self::Key(_) => "see that the peer can write to its folder `certificates`",
        }
    }
}

fn has_type(problem: &Problem, kind: &str) -> bool {
    problem.r#type.as_ref().and_then(|urn| urn.rsplit(':').next()) == Some(kind)
}

impl From<Error> for OrderError {
    fn from(error: Error) -> Self {
        match error {
            // These two say nothing about the order.
            Error::Api(problem)
                if !has_type(&problem, "serverInternal") && !has_type(&problem, "badNonce") =>
            {
                Self::Refused(problem.into())
            }
            other => Self::Talk(other.into()),
        }
    }
}
