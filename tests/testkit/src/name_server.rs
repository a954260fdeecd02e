//! A DNS server for tests in which a host name changes its address. Records have a TTL of ten minutes, so that tests
//! catch a peer that keeps using a cached address.

use anyhow::Result;
use parking_lot::Mutex;
use std::{net::Ipv4Addr, sync::Arc};
use tokio::{net::UdpSocket, task::JoinHandle};

/// The loopback address on which the server listens. [`NameServer::RESOLV_CONF`] contains it too.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 11);

/// How long an answer may be cached, in seconds.
const LIFETIME: u32 = 600;

/// A DNS record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// An `A` record.
    A(Ipv4Addr),
    /// A `TXT` record of at most 255 bytes.
    Txt(String),
    /// An IPv6 address.
    Aaaa(std::net::Ipv6Addr),
    /// Queries for the name get no answer.
    Silence,
}

impl Record {
    fn kind(&self) -> u16 {
        match self {
            Self::A(_) => 1,
            Self::Txt(_) => 16,
            Self::Aaaa(_) => 28,
            Self::Silence => 0,
        }
    }

    fn data(&self) -> Vec<u8> {
        match self {
            Self::A(address) => address.octets().to_vec(),
            Self::Aaaa(address) => address.octets().to_vec(),
            Self::Silence => Vec::new(),
            Self::Txt(text) => [&[text.len() as u8], text.as_bytes()].concat(),
        }
    }
}

/// A DNS server for tests. Stops when dropped.
#[derive(Debug)]
pub struct NameServer {
    records: Arc<Mutex<Vec<(String, Record)>>>,
    task: JoinHandle<()>,
}

impl NameServer {
    /// The content of `/etc/resolv.conf` that makes programs use this server.
    pub const RESOLV_CONF: &str = "nameserver 127.0.0.11\noptions ndots:0\n";

    /// Starts the server on port 53. Call this inside an [`OwnNetwork`](crate::own_network::OwnNetwork), where that
    /// port is free.
    ///
    /// # Errors
    /// If the port is taken.
    pub async fn start() -> Result<Self> {
        let socket = UdpSocket::bind((ADDRESS, 53)).await?;
        let records: Arc<Mutex<Vec<(String, Record)>>> = Arc::default();
        let known = records.clone();
        let task = tokio::spawn(async move {
            let mut packet = [0; 4096];
            while let Ok((length, client)) = socket.recv_from(&mut packet).await {
                let answer = answer(&packet[..length], &known.lock());
                if let Some(answer) = answer {
                    // Ignore errors: a client that gets no answer repeats its query.
                    let _ = socket.send_to(&answer, client).await;
                }
            }
        });
        Ok(Self { records, task })
    }

    /// Replaces all records of a name.
    pub fn set(&self, name: &str, records: impl IntoIterator<Item = Record>) {
        let mut known = self.records.lock();
        known.retain(|(other, _)| other != name);
        known.extend(records.into_iter().map(|record| (name.to_owned(), record)));
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Answers a query; `None` if the packet is not a query.
fn answer(packet: &[u8], known: &[(String, Record)]) -> Option<Vec<u8>> {
    let mut at = 12;
    let mut labels = Vec::new();
    loop {
        let length = usize::from(*packet.get(at)?);
        at += 1;
        if length == 0 {
            break;
        }
        labels.push(String::from_utf8_lossy(packet.get(at..at + length)?).to_lowercase());
        at += length;
    }
    let kind = u16::from_be_bytes(packet.get(at..at + 2)?.try_into().ok()?);
    let name = labels.join(".");
    let of_name: Vec<&Record> = known.iter().filter(|(n, _)| *n == name).map(|(_, record)| record).collect();
    if of_name.contains(&&Record::Silence) {
        return None;
    }
    let records: Vec<&Record> = of_name.iter().copied().filter(|record| record.kind() == kind).collect();
    let status: u16 = if of_name.is_empty() { 0x8183 } else { 0x8180 };
    let mut answer = packet[..2].to_vec();
    for number in [status, 1, records.len() as u16, 0, 0] {
        answer.extend(number.to_be_bytes());
    }
    answer.extend(packet.get(12..at + 4)?);
    for record in records {
        let data = record.data();
        // DNS name compression: a pointer to the name in the question section, at offset 12.
        answer.extend([0xc0, 12]);
        answer.extend(kind.to_be_bytes());
        answer.extend(1_u16.to_be_bytes());
        answer.extend(LIFETIME.to_be_bytes());
        answer.extend((data.len() as u16).to_be_bytes());
        answer.extend(data);
    }
    Some(answer)
}
