//! An HTTP server that serves a single file.

use parking_lot::Mutex;
use std::{
    io::{self, BufRead, BufReader, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::JoinHandle,
};

/// Serves one file on a free loopback port, whatever path is requested, until it is shut down or dropped.
#[derive(Debug)]
pub struct FileServer {
    address: SocketAddr,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    answer: Mutex<Vec<u8>>,
    requests: AtomicUsize,
    last: Mutex<String>,
    shut: AtomicBool,
}

impl FileServer {
    /// Starts a server that responds to every request with `text`.
    ///
    /// # Errors
    /// If there is no free port.
    pub fn start(text: &str) -> io::Result<Self> {
        Self::start_on(Ipv4Addr::LOCALHOST, text)
    }

    /// Does the same on another address of this machine.
    ///
    /// # Errors
    /// If there is no free port.
    pub fn start_on(address: Ipv4Addr, text: &str) -> io::Result<Self> {
        let listener = TcpListener::bind((address, 0))?;
        let mut server =
            Self { address: listener.local_addr()?, shared: Arc::new(Shared::default()), thread: None };
        server.serve(text);
        server.listen(listener);
        Ok(server)
    }

    /// Returns the URL of a path.
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// Replaces the served content with `text`.
    pub fn serve(&self, text: &str) {
        self.answer("200 OK", &[], text);
    }

    /// Answers every request from now on with this status, these additional headers and this body.
    pub fn answer(&self, status: &str, headers: &[&str], body: impl AsRef<[u8]>) {
        let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
        let body = body.as_ref();
        let length = body.len();
        let head =
            format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {length}\r\nConnection: close\r\n\r\n");
        *self.shared.answer.lock() = [head.as_bytes(), body].concat();
    }

    /// Counts the requests so far.
    pub fn request_count(&self) -> usize {
        self.shared.requests.load(Ordering::SeqCst)
    }

    /// Returns the first line of the last request.
    pub fn last_request(&self) -> String {
        self.shared.last.lock().clone()
    }

    /// Stops the server and closes its port.
    pub fn shut(&mut self) {
        if let Some(thread) = self.thread.take() {
            self.shared.shut.store(true, Ordering::SeqCst);
            // Connect once to wake the server thread, which is blocked in `accept`. An error only means that the thread
            // has already exited.
            let _ = TcpStream::connect(self.address);
            let _ = thread.join();
        }
    }

    fn listen(&mut self, listener: TcpListener) {
        let shared = self.shared.clone();
        self.thread = Some(std::thread::spawn(move || {
            for stream in listener.incoming() {
                if shared.shut.load(Ordering::SeqCst) {
                    return;
                }
                // Ignore errors: a client may disconnect at any time.
                let _ = stream.and_then(|stream| shared.talk(stream));
            }
        }));
    }
}

impl Drop for FileServer {
    fn drop(&mut self) {
        self.shut();
    }
}

impl Shared {
    fn talk(&self, stream: TcpStream) -> io::Result<()> {
        let mut lines = BufReader::new(&stream).lines();
        let first = lines.next().transpose()?.unwrap_or_default();
        for line in lines {
            if line?.is_empty() {
                break;
            }
        }
        *self.last.lock() = first;
        self.requests.fetch_add(1, Ordering::SeqCst);
        (&stream).write_all(&self.answer.lock())
    }
}
