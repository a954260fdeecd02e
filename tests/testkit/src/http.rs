//! A minimal HTTP/1.1 client, independent of the client under test. It sends one request at a time on one connection.

use anyhow::{Context as _, Result, bail, ensure};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpStream, ToSocketAddrs},
    time::Duration,
};

/// How long an answer may take.
const ANSWER_LIMIT: Duration = Duration::from_secs(60);

/// One connection to a peer's REST API.
#[derive(Debug)]
pub struct Connection {
    stream: BufReader<TcpStream>,
}

/// A complete HTTP response.
#[derive(Debug)]
pub struct Response {
    /// HTTP status.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
    /// Header names (lowercase) and values.
    pub headers: Vec<(String, String)>,
    /// The `X-Stream-Error` trailer, unless it is empty.
    pub stream_error: Option<String>,
}

impl Connection {
    /// Connects to a port of this machine.
    ///
    /// # Errors
    /// When nobody listens.
    pub fn open(port: u16) -> Result<Self> {
        Self::open_to(("127.0.0.1", port))
    }

    /// Connects to `address`.
    ///
    /// # Errors
    /// When nobody listens.
    pub fn open_to(address: impl ToSocketAddrs) -> Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(ANSWER_LIMIT))?;
        stream.set_write_timeout(Some(ANSWER_LIMIT))?;
        Ok(Self { stream: BufReader::new(stream) })
    }

    /// Connects to the same address again.
    pub fn reopen(&mut self) -> Result<()> {
        *self = Self::open_to(self.stream.get_ref().peer_addr()?)?;
        Ok(())
    }

    /// Sets how long to wait for an answer.
    ///
    /// # Errors
    /// When the socket option cannot be set.
    pub fn set_timeout(&self, timeout: Duration) -> Result<()> {
        Ok(self.stream.get_ref().set_read_timeout(Some(timeout))?)
    }

    /// Sends a request without a body.
    ///
    /// # Errors
    /// When the connection is gone.
    pub fn send(&mut self, method: &str, path: &str) -> Result<()> {
        self.send_with(method, path, &[])
    }

    /// Sends a request with a body.
    ///
    /// # Errors
    /// When the connection is gone.
    pub fn send_with(&mut self, method: &str, path: &str, body: &[u8]) -> Result<()> {
        self.send_as(method, path, &[], body)
    }

    /// Sends a request with additional headers.
    ///
    /// # Errors
    /// If the connection fails.
    pub fn send_as(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, String)],
        body: &[u8],
    ) -> Result<()> {
        let length = body.len();
        let mut head = format!("{method} {path} HTTP/1.1\r\nContent-Length: {length}\r\n");
        if headers.iter().all(|(name, _)| *name != "Host") {
            head.push_str("Host: 127.0.0.1\r\n");
        }
        for (name, value) in headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        head.push_str("\r\n");
        Ok(self.stream.get_mut().write_all(&[head.as_bytes(), body].concat())?)
    }

    /// Reads the status line of a response. Call [`Connection::read_rest`] next.
    ///
    /// # Errors
    /// When the answer is not HTTP or comes too late.
    pub fn read_status(&mut self) -> Result<u16> {
        let line = self.line()?;
        let status = line.strip_prefix("HTTP/1.1 ").and_then(|rest| rest.get(..3));
        status.and_then(|status| status.parse().ok()).with_context(|| format!("no status line: {line:?}"))
    }

    /// Reads the headers and body of a response, after [`Connection::read_status`].
    ///
    /// # Errors
    /// As [`Connection::read_status`].
    pub fn read_rest(&mut self, status: u16) -> Result<Response> {
        let mut headers = Vec::new();
        loop {
            let line = self.line()?;
            if line.is_empty() {
                break;
            }
            let (name, value) = line.split_once(':').context("a header without a colon")?;
            headers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
        }
        let value =
            |wanted: &str| headers.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone());
        let length = value("content-length").map_or(Ok(0), |length| length.parse())?;
        let is_chunked = value("transfer-encoding").is_some_and(|coding| coding == "chunked");
        let mut body = Vec::new();
        let mut stream_error = None;
        if is_chunked {
            loop {
                let size = usize::from_str_radix(&self.line()?, 16).context("size of a chunk")?;
                if size == 0 {
                    break;
                }
                self.read_exact(&mut body, size)?;
                ensure!(self.line()?.is_empty(), "a chunk is longer than it says");
            }
            loop {
                let line = self.line()?;
                let Some((name, value)) = line.split_once(':') else { break };
                let is_error = name.eq_ignore_ascii_case("x-stream-error") && !value.trim().is_empty();
                stream_error = stream_error.or(is_error.then(|| value.trim().to_owned()));
            }
        } else {
            self.read_exact(&mut body, length)?;
        }
        Ok(Response { status, body, headers, stream_error })
    }

    /// Sends a request and reads its answer.
    ///
    /// # Errors
    /// As [`Connection::send`] and [`Connection::read_status`].
    pub fn request(&mut self, method: &str, path: &str) -> Result<Response> {
        self.request_with_body(method, path, &[])
    }

    /// Sends a request with a body and reads the whole answer.
    ///
    /// # Errors
    /// When the connection breaks or the answer is not HTTP.
    pub fn request_with_body(&mut self, method: &str, path: &str, body: &[u8]) -> Result<Response> {
        self.request_with_headers(method, path, &[], body)
    }

    /// Does the same as [`Connection::request_with_body`], with more headers.
    ///
    /// # Errors
    /// See [`Connection::request_with_body`].
    pub fn request_with_headers(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, String)],
        body: &[u8],
    ) -> Result<Response> {
        self.send_as(method, path, headers, body)?;
        let status = self.read_status()?;
        self.read_rest(status)
    }

    fn line(&mut self) -> Result<String> {
        let mut line = Vec::new();
        self.stream.read_until(b'\n', &mut line)?;
        if line.last() != Some(&b'\n') {
            bail!("the connection ended");
        }
        Ok(String::from_utf8(line)?.trim_end().to_owned())
    }

    fn read_exact(&mut self, body: &mut Vec<u8>, len: usize) -> Result<()> {
        let start = body.len();
        // `resize` is many times slower in a debug build.
        body.append(&mut vec![0; len]);
        Ok(self.stream.read_exact(&mut body[start..])?)
    }
}
