//! The passwords of a peer's three APIs: each of them can change the pinset (reference/access.md#passwords).

use crate::{SecretText, secret_file, sections::Config};
use cluster_core::{Multiaddr, pasted::unquoted};
use multiaddr::Protocol;
use std::collections::{BTreeMap, BTreeSet};
use zeroize::Zeroizing;

impl Config {
    /// Gives all three APIs the users of `text`, which has the form of a `basic_auth_credentials_file`.
    ///
    /// # Errors
    /// What is wrong with the text, without quoting it.
    pub fn protect_apis(&mut self, text: &str) -> Result<(), String> {
        self.give_users(text, true)
    }

    /// Like [`Config::protect_apis`], for those that have no users yet.
    ///
    /// # Errors
    /// What is wrong with the text, without quoting it.
    pub fn protect_open_apis(&mut self, text: &str) -> Result<(), String> {
        self.give_users(text, false)
    }

    /// Returns the users of the first API that has any, as JSON.
    pub fn users(&self) -> Option<Zeroizing<String>> {
        let apis = self.restapi.iter().chain(&self.pinsvcapi).map(|api| &api.basic_auth_credentials);
        let users =
            apis.chain(self.ipfsproxy.iter().map(|api| &api.basic_auth_credentials)).flatten().next()?;
        serde_json::to_string(users).ok().map(Zeroizing::new)
    }

    fn give_users(&mut self, text: &str, replaces: bool) -> Result<(), String> {
        let users = parse_users(text)?;
        let apis = self.restapi.iter_mut().chain(&mut self.pinsvcapi);
        let apis = apis.map(|api| (&mut api.basic_auth_credentials, &mut api.basic_auth_credentials_file));
        let proxy = self.ipfsproxy.iter_mut();
        let proxy = proxy.map(|api| (&mut api.basic_auth_credentials, &mut api.basic_auth_credentials_file));
        for (credentials, file) in apis.chain(proxy).filter(|(own, _)| replaces || own.is_none()) {
            *credentials = Some(users.clone());
            *file = None;
        }
        Ok(())
    }

    /// Lists the sections of the APIs that have a password, or that have none. Unix sockets are left out, because their
    /// mode guards them.
    pub fn apis_with_password(&self, has_password: bool) -> Vec<String> {
        let is_port = |address: &Multiaddr| !matches!(address.iter().next(), Some(Protocol::Unix(_)));
        let apis = [("api.restapi", &self.restapi), ("api.pinsvcapi", &self.pinsvcapi)];
        let apis = apis.into_iter().filter_map(|(section, api)| {
            let api = api.as_ref()?;
            let mut addresses = api.http_listen_multiaddress.iter().chain(&api.libp2p_listen_multiaddress);
            addresses.any(is_port).then_some((section, &api.basic_auth_credentials))
        });
        let proxy = self.ipfsproxy.iter().filter(|proxy| proxy.listen_multiaddress.iter().any(is_port));
        let all = apis.chain(proxy.map(|proxy| ("api.ipfsproxy", &proxy.basic_auth_credentials)));
        all.filter(|(_, users)| users.is_some() == has_password)
            .map(|(section, _)| section.to_owned())
            .collect()
    }

    /// Returns a warning if some APIs have a password and others do not.
    pub fn half_protected(&self) -> Option<String> {
        let protected = self.apis_with_password(true);
        let open = self.apis_with_password(false);
        (!protected.is_empty() && !open.is_empty()).then(|| {
            format!(
                "the password of {} does not guard {}, where pins can be removed too: set basic_auth_credentials \
                 there as well, or remove the section",
                protected.join(" and "),
                open.join(" and ")
            )
        })
    }
}

/// Parses the file of `init --credentials-file`. Errors never quote it.
pub(crate) fn parse_users(text: &str) -> Result<BTreeMap<String, SecretText>, String> {
    let users = secret_file::passwords(text)?;
    if users.is_empty() || users.values().any(|password| password.expose().is_empty()) {
        return Err("expected lines of user:password, and no empty password".to_owned());
    }
    if !text.trim_start().starts_with('{') {
        check_lines(text)?;
    }
    Ok(users)
}

/// Refuses the lines that would give a login which nobody has meant.
fn check_lines(text: &str) -> Result<(), String> {
    let mut users = BTreeSet::new();
    for (number, line) in secret_file::password_lines(text) {
        let (user, password) = line.split_once(':').unwrap_or_default();
        let doubts = [
            (
                user.is_empty() || user != user.trim() || password != password.trim(),
                "a blank around the user or the password",
            ),
            (unquoted(line).is_some(), "quotes around it"),
            (
                ["$apr1$", "$2a$", "$2y$", "$5$", "$6$", "{SHA}"]
                    .iter()
                    .any(|hash| password.starts_with(hash)),
                "a hash for a password",
            ),
            (password.split_once(',').is_some_and(|(_, rest)| rest.contains(':')), "several users"),
            (!users.insert(user), "the user of an earlier line"),
        ];
        if let Some((_, doubt)) = doubts.iter().find(|(is_so, _)| *is_so) {
            return Err(format!(
                "line {} seems to have {doubt}. Write one user:password on each line, or JSON such as {{\"user\": \"password\"}}",
                number + 1
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::{Config, Environment};

    #[test]
    fn no_line_becomes_a_login_by_mistake() {
        let users = |text: &str| {
            let mut config = Config::initial("/nowhere".as_ref(), &Environment::default()).unwrap();
            config.protect_apis(text).ok()?;
            Some(Vec::from_iter(config.ipfsproxy?.basic_auth_credentials?.into_keys()).join(","))
        };
        assert_eq!(users("# admin: ask Ann\r#old:word\rann:a b\rbob:c:d\r").unwrap(), "ann,bob");
        assert_eq!(users(r#"{"ann": "a,b:c "}"#).unwrap(), "ann");
        for text in [
            "ann:word \n",
            "user: ann",
            "\"ann:word\"",
            "ann:$apr1$x",
            "ann:a,bob:b",
            "ann:a\nann:b",
            "ann:",
            "# ann:a",
        ] {
            assert_eq!(users(text), None, "{text}");
        }
    }
}
