//! Users and passwords of an API.

use std::{collections::BTreeMap, sync::Arc};
use subtle::{Choice, ConstantTimeEq};
use zeroize::Zeroizing;

/// Users and their passwords. `Debug` hides them.
#[derive(Clone)]
pub struct Credentials(Arc<BTreeMap<String, Zeroizing<String>>>);

impl Credentials {
    /// Creates credentials from pairs of user and password.
    pub fn new(pairs: impl IntoIterator<Item = (String, String)>) -> Self {
        let users = pairs.into_iter().map(|(user, password)| (user, Zeroizing::new(password)));
        Self(Arc::new(users.collect()))
    }

    /// Checks a user name and password. Timing depends only on their lengths, so it reveals neither which users exist
    /// nor where a password differs. An empty name or password is always rejected.
    pub(crate) fn accept(&self, user: &[u8], password: &[u8]) -> bool {
        let mut found = Choice::from(0);
        for (known, expected) in &*self.0 {
            found |= known.as_bytes().ct_eq(user) & expected.as_bytes().ct_eq(password);
        }
        !user.is_empty() && !password.is_empty() && bool::from(found)
    }

    /// Returns a user's password, which is the signing key for their tokens. Timing does not reveal which users exist.
    pub(crate) fn password_of(&self, user: &str) -> Option<&[u8]> {
        let mut found = None;
        for (known, password) in &*self.0 {
            if bool::from(known.as_bytes().ct_eq(user.as_bytes())) {
                found = Some(password.as_bytes());
            }
        }
        // Tokens are signed with the user's password, so an empty password would let anyone forge them.
        found.filter(|password| !user.is_empty() && !password.is_empty())
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Credentials({} users)", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_pairs_are_accepted_and_debug_hides_passwords() {
        let pairs = [("ann", "secret"), ("bob", ""), ("", "x")];
        let users = Credentials::new(pairs.map(|(u, p)| (u.to_owned(), p.to_owned())));
        assert!(users.accept(b"ann", b"secret"));
        for (user, password) in
            [("ann", "secre"), ("ann", "secret "), ("bob", "secret"), ("bob", ""), ("", "x"), ("", "")]
        {
            assert!(!users.accept(user.as_bytes(), password.as_bytes()), "{user}:{password}");
        }
        assert!(!format!("{users:?}").contains("secret"));
    }
}
