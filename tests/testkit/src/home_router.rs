//! A fake home router that speaks PCP, NAT-PMP or UPnP, and prints the requested ports to stdout.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    thread,
};

/// The external port that the router grants over PCP, as if the requested one were taken.
pub const OTHER_PORT: u16 = 4001;

/// For how many seconds the router grants a port. The peer renews the mapping after half of that.
const LIFETIME: u32 = 2;

fn print_port(port: u16, lifetime: u32) {
    println!("\n{} {port}", if lifetime == 0 { "released" } else { "mapped" });
}

fn number(bytes: &[u8]) -> u16 {
    u16::from_be_bytes([bytes[0], bytes[1]])
}

/// Runs the fake router forever, answering port mapping requests in the given protocol.
///
/// # Panics
/// When its port is taken, or a request is wrong.
pub fn run(protocol: &str, inside: Ipv4Addr, outside: Ipv4Addr) {
    match protocol {
        "upnp" => upnp(inside, outside),
        direct => pcp_or_nat_pmp(direct == "pcp", outside),
    }
}

/// Serves PCP (RFC 6887) if `knows_pcp` is set. Otherwise rejects PCP and serves its predecessor, NAT-PMP (RFC 6886).
fn pcp_or_nat_pmp(knows_pcp: bool, address: Ipv4Addr) {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 5351)).unwrap();
    println!("\nready");
    let mut packet = [0; 1100];
    loop {
        let (length, sender) = socket.recv_from(&mut packet).unwrap();
        let request = &packet[..length];
        let answer = match (request[0], request[1]) {
            (2, 1) if knows_pcp => {
                let lifetime = u32::from_be_bytes(request[4..8].try_into().unwrap()).min(LIFETIME);
                assert!(matches!(request[36], 6 | 17), "TCP or UDP");
                print_port(number(&request[40..]), lifetime);
                let mut answer = vec![2, 0x81, 0, 0];
                answer.extend(lifetime.to_be_bytes());
                answer.extend([0; 16]);
                answer.extend(&request[24..42]);
                answer.extend(OTHER_PORT.to_be_bytes());
                answer.extend(address.to_ipv6_mapped().octets());
                answer
            }
            (2, operation) => vec![0, operation | 0x80, 0, 1, 0, 0, 0, 0],
            (_, 0) => [&[0, 128, 0, 0, 0, 0, 0, 0][..], &address.octets()].concat(),
            (_, 2) => {
                let lifetime = u32::from_be_bytes(request[8..12].try_into().unwrap()).min(LIFETIME);
                print_port(number(&request[4..]), lifetime);
                let outside = if lifetime == 0 { &[0, 0] } else { &request[6..8] };
                [&[0, 130, 0, 0, 0, 0, 0, 0][..], &request[4..6], outside, &lifetime.to_be_bytes()].concat()
            }
            other => panic!("{other:?} was requested"),
        };
        socket.send_to(&answer, sender).unwrap();
    }
}

/// Serves UPnP: answers multicast discovery, and handles mapping requests over HTTP.
fn upnp(inside: Ipv4Addr, outside: Ipv4Addr) {
    let http = TcpListener::bind((inside, 0)).unwrap();
    let place = http.local_addr().unwrap();
    let search = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 1900)).unwrap();
    search.join_multicast_v4(&Ipv4Addr::new(239, 255, 255, 250), &inside).unwrap();
    thread::spawn(move || {
        let mut packet = [0; 1500];
        loop {
            let (_, sender) = search.recv_from(&mut packet).unwrap();
            let answer = format!("HTTP/1.1 200 OK\r\nLOCATION: http://{place}/device.xml\r\n\r\n");
            search.send_to(answer.as_bytes(), sender).unwrap();
        }
    });
    println!("\nready");
    for stream in http.incoming() {
        answer_http(stream.unwrap(), outside);
    }
}

const DEVICE: &str = "<root><device><serviceList><service><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1\
    </serviceType><SCPDURL>/actions.xml</SCPDURL><controlURL>/control</controlURL></service></serviceList></device></root>";

const ADD: [&str; 8] = [
    "NewRemoteHost",
    "NewExternalPort",
    "NewProtocol",
    "NewInternalPort",
    "NewInternalClient",
    "NewEnabled",
    "NewPortMappingDescription",
    "NewLeaseDuration",
];

fn actions() -> String {
    let action = |name: &str, arguments: &[&str]| {
        let argument =
            |name: &&str| format!("<argument><name>{name}</name><direction>in</direction></argument>");
        let arguments: String = arguments.iter().map(argument).collect();
        format!("<action><name>{name}</name><argumentList>{arguments}</argumentList></action>")
    };
    let add = action("AddPortMapping", &ADD);
    let delete = action("DeletePortMapping", &ADD[..3]);
    format!("<scpd><actionList>{add}{delete}</actionList></scpd>")
}

fn answer_http(stream: TcpStream, outside: Ipv4Addr) {
    let mut reader = BufReader::new(stream);
    let mut first = String::new();
    let mut length = 0;
    reader.read_line(&mut first).unwrap();
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line).unwrap() == 0 || line == "\r\n" {
            break;
        }
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).unwrap();
    let body = String::from_utf8(body).unwrap();
    let value = |name: &str| {
        let (_, rest) = body.split_once(&format!("<{name}>")).unwrap();
        rest.split('<').next().unwrap().to_owned()
    };
    let done = |action: &str, inner: &str| {
        format!("<Envelope><Body><{action}Response>{inner}</{action}Response></Body></Envelope>")
    };
    let answer = if first.contains("/device.xml") {
        DEVICE.to_owned()
    } else if first.contains("/actions.xml") {
        actions()
    } else if body.contains("GetExternalIPAddress") {
        done("GetExternalIPAddress", &format!("<NewExternalIPAddress>{outside}</NewExternalIPAddress>"))
    } else if body.contains("AddPortMapping") {
        assert_eq!(value("NewProtocol"), "TCP");
        assert_eq!(value("NewExternalPort"), value("NewInternalPort"));
        print_port(value("NewInternalPort").parse().unwrap(), 1);
        done("AddPortMapping", "")
    } else {
        print_port(value("NewExternalPort").parse().unwrap(), 0);
        done("DeletePortMapping", "")
    };
    let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", answer.len());
    let mut stream = reader.into_inner();
    // The client may have hung up.
    let _ = stream.write_all(format!("{head}{answer}").as_bytes());
}
