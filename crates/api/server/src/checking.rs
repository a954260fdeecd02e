//! Finds out what would keep a server from starting, without starting it.

use crate::{
    api_name::ApiName, bind_error::BindError, config::ServerConfig, listener::Listener, tls::Tls,
    writable::check_writable,
};

impl ServerConfig {
    /// Checks the certificate, the access log and the addresses, and changes nothing. TCP ports are not tried.
    ///
    /// # Errors
    /// The one with which binding would fail.
    pub fn check(&self, name: ApiName) -> Result<(), BindError> {
        self.load_tls(name)?;
        if let Some(path) = &self.log_file {
            check_writable(path).map_err(|source| BindError::log(name, path.clone(), source))?;
        }
        self.listen.iter().try_for_each(|address| Listener::check(address, name.listen_setting()))
    }

    pub(crate) fn load_tls(&self, name: ApiName) -> Result<Option<Tls>, BindError> {
        let tls = self.tls.clone().map(|files| Tls::load(name, files)).transpose();
        tls.map_err(|source| BindError::tls(name, source))
    }
}
