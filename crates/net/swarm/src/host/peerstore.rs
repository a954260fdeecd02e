//! The peerstore file, which keeps the addresses of peers between runs
//! (internals/wire-protocol.md#starting-and-joining, reference/configuration.md#peerstore).

use super::address_book::AddressBook;
use cluster_core::{Multiaddr, Named, PeerId, text};
pub(super) use cluster_net_common::addresses::split;
use cluster_runtime::{READABLE, replace_file};
use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

/// How many bytes to read of the file; the rest is ignored.
const MAX_FILE: u64 = 4 << 20;

/// Parses the file: one address a line, each ending in `/p2p/<id>`. The peers of the first lines are dialled first.
/// Lines of any other form are skipped.
pub(super) fn parse(text: &str) -> Vec<(PeerId, Multiaddr)> {
    let lines = text.lines().map(str::trim).filter(|line| line.starts_with('/'));
    lines.filter_map(|line| split(&line.parse().ok()?)).collect()
}

/// Parses the `/dnsaddr/<domain>` lines of the peerstore file.
pub(super) fn domains(text: &str) -> Vec<Multiaddr> {
    let lines = text.lines().map(str::trim).filter(|line| line.starts_with('/'));
    lines
        .filter_map(|line| line.parse().ok())
        .filter(|address| Named::by(address) == Some(Named::Domain))
        .collect()
}

/// Formats the peerstore file: first the `/dnsaddr/` domains, then the addresses of all peers except `own`, in dialling
/// order.
pub(super) fn format(book: &AddressBook, own: &PeerId, domains: &[String]) -> String {
    let mut text: String = domains.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
    for peer in book.ranked().iter().filter(|peer| *peer != own) {
        for address in book.addresses_of(peer) {
            text.push_str(&address.to_string());
            text.push('\n');
        }
    }
    text
}

/// Reads the file; a missing one counts as empty.
pub(super) fn read(path: &Path) -> io::Result<String> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        Err(error) => return Err(error),
    };
    let mut bytes = Vec::new();
    file.take(MAX_FILE).read_to_end(&mut bytes)?;
    text::decode_lossy(&bytes).map_err(io::Error::other)
}

/// Atomically replaces the peerstore file. Does blocking disk I/O.
pub(super) fn write(path: &Path, text: &str) -> io::Result<()> {
    replace_file(path, READABLE, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn what_is_written_is_read_again_and_bad_lines_are_skipped() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("peerstore");
        assert_eq!(read(&path).unwrap(), "");
        let a = PeerId::random();
        let b = PeerId::random();
        let own = PeerId::random();
        let mut book = AddressBook::default();
        book.add_addresses(
            a,
            &["/ip4/1.2.3.4/tcp/1".parse().unwrap(), "/dns4/x.example/tcp/2".parse().unwrap()],
            7,
            false,
        );
        book.add_addresses(b, &["/ip4/1.2.3.4/tcp/3/ws".parse().unwrap()], 0, true);
        book.add_addresses(own, &["/ip4/1.2.3.4/tcp/4".parse().unwrap()], 0, true);
        let text = format(&book, &own, &[]);
        assert_eq!(text, format!("/ip4/1.2.3.4/tcp/3/ws/p2p/{b}\n/dns4/x.example/tcp/2/p2p/{a}\n"));
        write(&path, &text).unwrap();
        let more = format!("{}\n# note\n/ip4/1.2.3.4\n/nonsense/1\n  \n", read(&path).unwrap());
        let peers: Vec<PeerId> = parse(&more).into_iter().map(|(peer, _)| peer).collect();
        assert_eq!(peers, [b, a]);
        let more = format!("/dnsaddr/x.example\n/dnsaddr/y.example/p2p/{a}\n/dnsaddr\n{more}");
        assert_eq!(domains(&more), ["/dnsaddr/x.example".parse().unwrap()]);
        let lines = ["/dnsaddr/x.example".to_owned()];
        assert_eq!(format(&book, &own, &lines), format!("/dnsaddr/x.example\n{text}"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_that_was_saved_as_utf_16_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("peerstore");
        let peer = PeerId::random();
        let text = format!("\u{feff}/ip4/1.2.3.4/tcp/1/p2p/{peer}\r\n");
        fs::write(&path, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();
        assert_eq!(parse(&read(&path).unwrap()).len(), 1);
        // A comment that is not valid UTF-8 must not prevent the file from being read.
        fs::write(&path, [b"# Zo\xeb\n/ip4/1.2.3.4/tcp/1/p2p/", peer.to_string().as_bytes()].concat())
            .unwrap();
        assert_eq!(parse(&read(&path).unwrap()).len(), 1);
    }
}
