//! A TCP proxy on loopback that counts what a client moves, and breaks off at a chosen byte.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use std::{
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, mpsc},
    thread,
};

/// What happens at the chosen byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// That connection is closed.
    Reset,
    /// That connection stays open, and carries nothing more.
    Silence,
    /// It and all later ones are closed.
    Outage,
}

/// What has passed.
#[derive(Debug, Default, Clone, Copy)]
pub struct Traffic {
    /// Bytes from the server.
    pub bytes: usize,
    /// Bytes from the client.
    pub uploaded: usize,
    /// GET requests.
    pub requests: usize,
}

#[derive(Default)]
struct State {
    traffic: Traffic,
    fault: Option<(Fault, usize)>,
    hidden: Option<&'static str>,
    /// After so many uploaded bytes, a connection is handed over here.
    hold: Option<(usize, mpsc::Sender<HeldConnection>)>,
}

/// A connection whose upload stands still. Dropping this closes it.
pub struct HeldConnection(mpsc::Sender<()>);

impl HeldConnection {
    /// Lets the upload go on.
    pub fn release(self) {
        _ = self.0.send(());
    }
}

/// It runs until the process ends.
pub struct FaultyProxy {
    /// Where clients connect.
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl FaultyProxy {
    /// Forwards to `server`, which is a host and a port.
    pub fn start(server: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let state = Arc::<Mutex<State>>::default();
        let proxy = Self { address: listener.local_addr().unwrap(), state: state.clone() };
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&server) else { continue };
                let ends = Arc::new((client, server, state.clone()));
                for carry in [requests, responses] {
                    let ends = ends.clone();
                    thread::spawn(move || carry(&ends.0, &ends.1, &ends.2));
                }
            }
        });
        proxy
    }

    /// Plans `fault` for the time when so many more bytes have been downloaded.
    pub fn fail_after(&self, bytes: usize, fault: Fault) {
        self.state.lock().unwrap().fault = Some((fault, bytes));
    }

    /// Holds the first connection that has uploaded so many bytes.
    pub fn hold_upload_after(&self, bytes: usize) -> mpsc::Receiver<HeldConnection> {
        let (sender, held) = mpsc::channel();
        self.state.lock().unwrap().hold = Some((bytes, sender));
        held
    }

    /// Ends an outage, and returns the traffic since the last call.
    pub fn reset(&self) -> Traffic {
        let mut state = self.state.lock().unwrap();
        state.fault = None;
        std::mem::take(&mut state.traffic)
    }

    /// Garbles this part of a path, so that the server seems not to know the route.
    pub fn hide_route(&self, part: &'static str) {
        self.state.lock().unwrap().hidden = Some(part);
    }
}

fn requests(mut client: &TcpStream, mut server: &TcpStream, state: &Mutex<State>) {
    let mut buffer = vec![0; 64 << 10];
    let mut uploaded = 0;
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        let bytes = &mut buffer[..length];
        let mut state = state.lock().unwrap();
        state.traffic.requests += usize::from(bytes.starts_with(b"GET /"));
        state.traffic.uploaded += length;
        uploaded += length;
        let request_line = bytes.split_mut(|byte| *byte == b'\n').next().unwrap();
        if let Some(at) = state.hidden.and_then(|part| str::from_utf8(request_line).ok()?.find(part)) {
            request_line[at + 1] = b'_';
        }
        let hold = state.hold.take_if(|(after, _)| uploaded >= *after);
        drop(state);
        if let Some((_, held)) = hold {
            let (sender, released) = mpsc::channel();
            _ = held.send(HeldConnection(sender));
            if released.recv().is_err() {
                break;
            }
        }
        if server.write_all(bytes).is_err() {
            break;
        }
    }
    _ = server.shutdown(Shutdown::Both);
}

fn responses(mut client: &TcpStream, mut server: &TcpStream, state: &Mutex<State>) {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(length @ 1..) = server.read(&mut buffer) {
        let mut state = state.lock().unwrap();
        let passed = state.fault.map_or(length, |(_, left)| left.min(length));
        let fault = state.fault.filter(|_| passed < length).map(|(fault, _)| fault);
        state.traffic.bytes += passed;
        state.fault = state.fault.map(|(fault, left)| (fault, left - passed));
        state.fault.take_if(|_| fault.is_some_and(|fault| fault != Fault::Outage));
        drop(state);
        match (client.write_all(&buffer[..passed]), fault) {
            (Ok(()), None) => {}
            (_, Some(Fault::Silence)) => return,
            _ => break,
        }
    }
    _ = client.shutdown(Shutdown::Both);
}
