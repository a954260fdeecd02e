//! Errors that keep a server from listening.

use crate::{api_name::ApiName, tls::error::TlsError};
use cluster_core::Multiaddr;
use std::{io, path::PathBuf};

/// Why a server cannot listen.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Another process uses the port.
    #[error("{address} is taken by another process: stop that process, or choose another port in {setting}")]
    Taken {
        /// The configured address.
        address: Multiaddr,
        /// The configuration key that contains the address.
        setting: &'static str,
    },
    /// The address overlaps with another listen address of the same API, as 127.0.0.1 does with 0.0.0.0.
    #[error(
        "cannot listen on {address}: it overlaps with another listen address of the same API (for example, \
         0.0.0.0 includes 127.0.0.1); remove one of the two"
    )]
    Covered {
        /// The configured address.
        address: Multiaddr,
    },
    /// The address is neither an IP address with a TCP port nor a Unix socket.
    #[error(
        "cannot listen on {address}: expected a Unix socket, or an IP address and TCP port such as \
         /ip4/127.0.0.1/tcp/9094"
    )]
    UnsupportedAddress {
        /// The configured address.
        address: Multiaddr,
    },
    /// The socket path is occupied by a file that is not a socket.
    #[error(
        "cannot listen on {}: the file exists and is not a socket; move it away, or choose another path",
        path.display()
    )]
    NotASocket {
        /// The path of the socket.
        path: PathBuf,
    },
    /// The path of a Unix socket is too long.
    #[error(
        "the Unix socket path {} exceeds the limit of 107 bytes: use a folder with a shorter path",
        path.display()
    )]
    LongPath {
        /// The path of the socket.
        path: PathBuf,
    },
    /// A port below 1024 needs a permission.
    #[error(
        "cannot listen on {address}: permission denied. Choose another port in {setting}, or allow low ports: with \
         systemd, add AmbientCapabilities=CAP_NET_BIND_SERVICE to [Service] with `systemctl edit cluster-service`; \
         otherwise run `setcap cap_net_bind_service=+ep` on the program"
    )]
    LowPort {
        /// The configured address.
        address: Multiaddr,
        /// The key that names it.
        setting: &'static str,
    },
    /// Binding failed with another I/O error.
    #[error("cannot listen on {address}: {source}")]
    Io {
        /// The configured address.
        address: Multiaddr,
        /// The system's error.
        source: io::Error,
    },
    /// The access log cannot be written.
    #[error(
        "{setting}: cannot open {} for appending: {source}; choose a writable file, or leave the setting empty to \
         use the peer's main log",
        path.display()
    )]
    Log {
        /// The setting that names the file.
        setting: String,
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The TLS certificate or private key could not be loaded.
    #[error("cannot set up TLS for {section}: {source}")]
    Tls {
        /// The section of the configuration that names the files.
        section: &'static str,
        /// Which file is wrong, and why.
        source: Box<TlsError>,
    },
}

impl BindError {
    pub(crate) fn log(name: ApiName, path: PathBuf, source: io::Error) -> Self {
        Self::Log { setting: name.log_file_setting(), path, source }
    }

    pub(crate) fn tls(name: ApiName, source: TlsError) -> Self {
        Self::Tls { section: name.section(), source: Box::new(source) }
    }

    pub(crate) fn io(address: &Multiaddr, source: io::Error) -> Self {
        let source = match source.kind() {
            // Drop the OS error message, so that "address in use" reads the same for TCP ports and Unix sockets.
            io::ErrorKind::AddrInUse => io::ErrorKind::AddrInUse.into(),
            _ => source,
        };
        Self::Io { address: address.clone(), source }
    }
}
