//! An HTTP/1.1 client for calls without a body to a daemon that is reached by plain TCP.
//!
//! Without it, a busy peer needs a tenth to a quarter more CPU time for each pin. A pin takes about 190 µs, and two such
//! calls on each peer that holds it. A call takes 16 µs with this client and 40 µs with reqwest (medians of 15 rounds of
//! 20,000 calls over loopback, ten at a time; 13 and 24 µs at best). reqwest parses each URL, builds maps of the headers
//! and hands the call to a task of its connection. Here the caller's task writes the request and reads the response.

use super::{
    body_decoder::{BodyDecoder, MAX_HEADERS, invalid, value_of},
    part::Part,
};
use bytes::{Buf, BytesMut};
use http::{HeaderMap, StatusCode};
use httparse::{ParserConfig, Status};
use parking_lot::Mutex;
use reqwest::Url;
use std::{io, mem::MaybeUninit, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    runtime::{self, Handle},
    time::timeout,
};

/// The room for one read, in bytes.
const READ: usize = 8 << 10;

/// Maximum size of a response's headers, and of its trailers, in bytes.
const MAX_HEAD: usize = 256 << 10;

/// Sends requests to one address, and keeps the connections for later requests.
#[derive(Debug)]
pub(super) struct LocalClient {
    /// `host:port`.
    address: String,
    /// The end of the request line, and the headers that all requests have.
    common: String,
    connect_timeout: Duration,
    /// A new connection is opened only if none is idle, so the limits on concurrent calls (`Lanes`) also limit their
    /// number.
    idle: Mutex<Vec<Connection>>,
}

/// The body of a response. Dropping it before it is read to its end closes the connection, which cancels the call.
#[derive(Debug)]
pub(crate) struct LocalBody<'a> {
    client: &'a LocalClient,
    /// `None` once the body is read.
    connection: Option<Connection>,
    decoder: BodyDecoder,
    is_kept_alive: bool,
}

#[derive(Debug)]
struct Connection {
    stream: TcpStream,
    /// The runtime that is told when the socket has data.
    runtime: runtime::Id,
    /// Bytes that were read but not used yet.
    buffer: BytesMut,
}

/// What the headers of a response say.
struct Head {
    status: StatusCode,
    decoder: BodyDecoder,
    is_kept_alive: bool,
}

impl LocalClient {
    /// Makes a client for the host and port of `base`; `None` if the URL has none.
    pub(super) fn new(base: &Url, connect_timeout: Duration) -> Option<Self> {
        let host = base.authority();
        Some(Self {
            address: format!("{}:{}", base.host_str()?, base.port_or_known_default()?),
            // `TE` asks for trailers, which carry streaming errors.
            common: format!(" HTTP/1.1\r\nhost: {host}\r\nte: trailers\r\ncontent-length: 0\r\n"),
            connect_timeout,
            idle: Mutex::default(),
        })
    }

    pub(super) async fn post(
        &self,
        path: &str,
        headers: &HeaderMap,
    ) -> io::Result<(StatusCode, LocalBody<'_>)> {
        if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(io::Error::other("the request has a character that a URL cannot have"));
        }
        let mut request = Vec::with_capacity(path.len() + self.common.len() + 16);
        for piece in ["POST /api/v0/", path, &self.common] {
            request.extend_from_slice(piece.as_bytes());
        }
        for (name, value) in headers {
            request.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
        request.extend_from_slice(b"\r\n");
        let mut connection = match self.take_idle().and_then(|idle| idle.moved_here().ok()) {
            Some(idle) => idle,
            // Boxed, so that this rare step does not enlarge the future of every call.
            None => Box::pin(self.connect()).await?,
        };
        connection.stream.write_all(&request).await?;
        let Head { status, decoder, is_kept_alive } = connection.read_head().await?;
        Ok((status, LocalBody { client: self, connection: Some(connection), decoder, is_kept_alive }))
    }

    /// Takes the idle connection that was used last. Drops those that the daemon has closed meanwhile.
    fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle.lock();
        std::iter::from_fn(|| idle.pop()).find(|connection| {
            connection.stream.try_read(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        })
    }

    async fn connect(&self) -> io::Result<Connection> {
        let stream = timeout(self.connect_timeout, TcpStream::connect(&self.address)).await??;
        stream.set_nodelay(true)?;
        Ok(Connection { stream, runtime: Handle::current().id(), buffer: BytesMut::new() })
    }
}

impl LocalBody<'_> {
    /// Reads the next part of the body.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(super) async fn next(&mut self) -> io::Result<Part> {
        let Some(connection) = &mut self.connection else { return Ok(Part::End) };
        let part = loop {
            if let Some(part) = self.decoder.decode(&mut connection.buffer)? {
                break part;
            }
            match connection.read().await {
                Err(error)
                    if error.kind() == io::ErrorKind::UnexpectedEof
                        && self.decoder == BodyDecoder::UntilClosed =>
                {
                    return Ok(Part::End);
                }
                read => read?,
            }
        };
        if self.decoder.is_done() {
            let reusable = self.connection.take().filter(|done| self.is_kept_alive && done.buffer.is_empty());
            self.client.idle.lock().extend(reusable);
        }
        Ok(part)
    }
}

impl Connection {
    /// Hands the socket to the caller's runtime. Otherwise each response would first wake the thread that opened it.
    fn moved_here(self) -> io::Result<Self> {
        let runtime = Handle::current().id();
        if runtime == self.runtime {
            return Ok(self);
        }
        Ok(Self { stream: TcpStream::from_std(self.stream.into_std()?)?, runtime, buffer: self.buffer })
    }

    /// Adds at least one byte to the buffer.
    async fn read(&mut self) -> io::Result<()> {
        if self.buffer.len() > MAX_HEAD {
            return Err(invalid("its headers are too long"));
        }
        self.buffer.reserve(READ);
        if self.stream.read_buf(&mut self.buffer).await? == 0 {
            let cause = "the connection was closed before the response was complete";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, cause));
        }
        Ok(())
    }

    async fn read_head(&mut self) -> io::Result<Head> {
        self.read().await?;
        loop {
            match self.take_head()? {
                None => self.read().await?,
                Some(head) if head.status.is_informational() => {}
                Some(head) => return Ok(head),
            }
        }
    }

    /// Takes the status and the headers of a response from the buffer; `None` if more bytes are needed.
    fn take_head(&mut self) -> io::Result<Option<Head>> {
        let mut room = [MaybeUninit::uninit(); MAX_HEADERS];
        let mut response = httparse::Response::new(&mut []);
        let parsed = ParserConfig::default().parse_response_with_uninit_headers(
            &mut response,
            &self.buffer,
            &mut room,
        );
        let Status::Complete(used) = parsed.map_err(invalid)? else { return Ok(None) };
        let status = StatusCode::from_u16(response.code.unwrap_or_default()).map_err(invalid)?;
        let closes = value_of(response.headers, "connection").is_some_and(|value| {
            value.split(|byte| *byte == b',').any(|word| word.trim_ascii().eq_ignore_ascii_case(b"close"))
        });
        let decoder = BodyDecoder::new(status.as_u16(), response.headers)?;
        let is_kept_alive = response.version == Some(1) && !closes;
        self.buffer.advance(used);
        Ok(Some(Head { status, decoder, is_kept_alive }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// Makes one call for each of `responses`. The server closes the connection after a response marked `true`. Returns
    /// the bodies, and the number of connections that the server accepted.
    async fn call(responses: &[(&str, bool)]) -> (Vec<Result<String, io::ErrorKind>>, usize) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/api/v0/", listener.local_addr().unwrap()).parse().unwrap();
        let client = LocalClient::new(&url, Duration::from_secs(10)).unwrap();
        let (mut open, mut accepted, mut bodies) = (None::<TcpStream>, 0, Vec::new());
        for (response, closes) in responses {
            let serve = async {
                let mut request = [0; 1024];
                loop {
                    if let Some(stream) = &mut open
                        && stream.read(&mut request).await.is_ok_and(|count| count > 0)
                    {
                        break stream.write_all(response.as_bytes()).await.unwrap();
                    }
                    open = Some(listener.accept().await.unwrap().0);
                    accepted += 1;
                }
                open.take_if(|_| *closes);
            };
            let read = async {
                let (_, mut body) = client.post("id", &HeaderMap::new()).await?;
                let mut text = String::new();
                while let Part::Data(data) = body.next().await? {
                    text.push_str(str::from_utf8(&data).unwrap());
                }
                Ok(text)
            };
            let (body, ()): (io::Result<String>, ()) = tokio::join!(read, serve);
            bodies.push(body.map_err(|error| error.kind()));
            // Wait until the runtime has noticed the close.
            let closed = client.idle.lock().pop_if(|_| *closes);
            if let Some(closed) = closed {
                closed.stream.readable().await.unwrap();
                client.idle.lock().push(closed);
            }
        }
        (bodies, accepted)
    }

    const WHOLE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi";

    #[tokio::test]
    async fn a_connection_is_used_again_only_if_it_can_be() {
        for (first, connections) in [
            ((WHOLE, false), 1),
            (("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n", false), 1),
            ((&format!("HTTP/1.1 100 Continue\r\n\r\n{WHOLE}"), false), 1),
            ((WHOLE, true), 2),
            ((&format!("{WHOLE} there"), false), 2),
            (("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi", false), 2),
            (("HTTP/1.0 200 OK\r\n\r\nhi", true), 2),
        ] {
            let expected = (vec![Ok("hi".to_owned()); 2], connections);
            assert_eq!(call(&[first, (WHOLE, false)]).await, expected, "{first:?}");
        }
    }

    #[test]
    fn a_connection_works_while_the_runtime_that_opened_it_stands_still() {
        use std::io::{Read as _, Write as _};
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/api/v0/", listener.local_addr().unwrap()).parse().unwrap();
        let client = LocalClient::new(&url, Duration::from_secs(10)).unwrap();
        std::thread::spawn(move || {
            let (mut only, _) = listener.accept().unwrap();
            while only.read(&mut [0; 1024]).is_ok_and(|count| count > 0) {
                only.write_all(WHOLE.as_bytes()).unwrap();
            }
        });
        let runtimes = [(); 2].map(|()| runtime::Builder::new_current_thread().enable_all().build().unwrap());
        for runtime in &runtimes {
            runtime.block_on(async {
                let headers = HeaderMap::new();
                let answered = timeout(Duration::from_secs(20), client.post("id", &headers)).await;
                let (_, mut body) = answered.unwrap().unwrap();
                assert!(matches!(body.next().await.unwrap(), Part::Data(data) if data == "hi"));
            });
        }
    }

    #[tokio::test]
    async fn a_broken_response_fails_its_own_call_only() {
        for (first, kind) in [
            ("", io::ErrorKind::UnexpectedEof),
            (&WHOLE[..WHOLE.len() - 1], io::ErrorKind::UnexpectedEof),
            ("SSH-2.0-OpenSSH\r\n", io::ErrorKind::InvalidData),
        ] {
            assert_eq!(call(&[(first, true), (WHOLE, false)]).await.0, [Err(kind), Ok("hi".to_owned())]);
        }
    }
}
