//! A TCP proxy on loopback that counts what a client downloads, and breaks off at a chosen byte.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use std::{
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex},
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
    /// GET requests.
    pub requests: usize,
}

#[derive(Default)]
struct State {
    traffic: Traffic,
    fault: Option<(Fault, usize)>,
    hidden: Option<&'static str>,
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
        let (listener, state) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::<Mutex<State>>::default());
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
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        let (mut text, mut state) = (String::from_utf8_lossy(&buffer[..length]), state.lock().unwrap());
        state.traffic.requests += text.matches("GET /").count();
        if let Some(part) = state.hidden {
            text = text.replace(part, &format!("/unknown{part}")).into();
        }
        drop(state);
        _ = server.write_all(text.as_bytes());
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
