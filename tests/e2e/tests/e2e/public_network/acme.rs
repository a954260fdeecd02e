//! An authority that stumbles, limits and advises as Let's Encrypt does: nginx before Pebble (reference/https.md#failures).

use super::pebble::{Pebble, peer_at};
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, metric, until},
    nginx::Nginx,
};
use cluster_testkit::peer::TestPeer;
use serde_json::json;
use std::fs;

const NAME: &str = "ipfs.example.org";
const VARIABLES: [(&str, &str); 2] =
    [("CLUSTER_HTTPS_DOMAINS", NAME), ("CLUSTER_HTTPS_ACMEDIRECTORY", "https://localhost:14001/dir")];

/// The files `busy`, `limited` and `window` in Pebble's folder decide what it answers. It logs to `requests`.
fn front(pebble: &Pebble) -> Nginx {
    let folder = pebble.path("").display().to_string();
    Nginx::with_servers(
        14001,
        &format!(
            r#"server {{
            listen 127.0.0.1:14001 ssl; ssl_certificate {folder}own.pem; ssl_certificate_key {folder}own.key;
            access_log {folder}requests; root {folder}; proxy_set_header Host $http_host; default_type application/problem+json;
            sub_filter_types *; sub_filter '"newNonce"' '"renewalInfo": "https://localhost:14001/info", "newNonce"';
            location / {{ proxy_pass https://127.0.0.1:14000; }}
            location /certZ {{ if (-f {folder}busy) {{ return 503; }} proxy_pass https://127.0.0.1:14000; }}
            location ~ ^/info|renewalInfo {{ add_header Retry-After 1 always; try_files /window =503; }}
            location /order-plz {{
                if (-f {folder}limited) {{
                    add_header Retry-After 3000 always;
                    return 429 '{{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many certificates"}}';
                }}
                proxy_pass https://127.0.0.1:14000;
            }}
        }}"#
        ),
    )
}

fn requests(pebble: &Pebble, part: &str) -> usize {
    fs::read_to_string(pebble.path("requests")).unwrap().matches(part).count()
}

fn until_reported(peer: &TestPeer, cause: &str) {
    peer.until(cause, || Ok(peer.ctl(&["health", "certificates"])?.contains(cause))).unwrap();
}

#[test]
#[ignore = "needs namespaces, pebble, nginx"]
fn an_issued_certificate_outlasts_failed_downloads_and_a_restart_and_is_renewed_when_the_authority_says() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let pebble = Pebble::start(&network, 3600);
    let ip = network.new_ip();
    let _front = front(&pebble);
    let window = |year| {
        let window = json!({"suggestedWindow": {"start": format!("{year}-01-01T00:00:00Z"), "end": format!("{year}-01-02T00:00:00Z")}});
        fs::write(pebble.path("window.new"), window.to_string())
            .and_then(|()| fs::rename(pebble.path("window.new"), pebble.path("window")))
            .unwrap();
    };
    window(2200);
    fs::write(pebble.path("busy"), "").unwrap();
    pebble.point(NAME, &ip);
    let mut peer = peer_at(&network, None, &ip, &VARIABLES);
    until("two downloads have failed", || requests(&pebble, "/certZ") >= 2);
    peer.peer.stop().unwrap();
    fs::remove_file(pebble.path("busy")).unwrap();
    peer.peer.start().unwrap();
    pebble.until_served(&peer, NAME);
    assert_eq!(pebble.issued(), 1);

    let refused = requests(&pebble, "\" 503 ");
    // A process does not order twice within a minute.
    peer.peer.stop().unwrap();
    fs::remove_file(pebble.path("window")).unwrap();
    peer.peer.start().unwrap();
    until("it asks again after the Retry-After of an error", || requests(&pebble, "\" 503 ") >= refused + 2);
    window(2020);
    peer.until("it is renewed early", || Ok(pebble.issued() > 1)).unwrap();
}

#[test]
#[ignore = "needs namespaces, pebble, nginx"]
fn nothing_is_ordered_without_dns_or_before_retry_after() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let pebble = Pebble::start(&network, 90 * 86400);
    let ip = network.new_ip();
    let _front = front(&pebble);
    fs::write(pebble.path("limited"), "").unwrap();
    let mut peer = peer_at(&network, None, &ip, &VARIABLES);
    until_reported(&peer, "DNS");
    assert_eq!(requests(&pebble, "/order-plz"), 0);

    pebble.point(NAME, &ip);
    peer.ctl(&["health", "certificates", "--retry"]).unwrap();
    until_reported(&peer, "too many certificates");
    peer.peer.stop().and_then(|_| peer.peer.start()).unwrap();
    let second = peer_at(&network, Some(&peer), &network.new_ip(), &VARIABLES);
    for peer in [&peer, &second] {
        peer.ctl(&["health", "certificates", "--retry"]).unwrap();
        until_reported(peer, "too many certificates");
        until("the alert has its metric", || metric(peer, "certificates_failing") == 1);
    }
    assert_eq!(requests(&pebble, "/order-plz"), 1);
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn an_account_is_bound_to_an_external_one() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let key = data_encoding::BASE64URL_NOPAD.encode(&[0xfb; 48]);
    let ip = network.new_ip();
    let pebble = Pebble::start_with(&network, 3600, |config| {
        config["externalAccountBindingRequired"] = true.into();
        config["externalAccountMACKeys"] = json!({"customer": key});
    });
    pebble.point(NAME, &ip);
    let mut peer = peer_at(&network, None, &ip, &VARIABLES[..1]);
    until_reported(&peer, "externalAccountBinding");
    peer.peer.stop().unwrap();
    peer.peer.set_variable("CLUSTER_HTTPS_ACMEEABID", "customer");
    peer.peer.set_variable("CLUSTER_HTTPS_ACMEEABKEY", &key);
    peer.peer.start().unwrap();
    peer.ctl(&["health", "certificates", "--retry"]).unwrap();
    pebble.until_served(&peer, NAME);
    assert!(!peer.peer.log_text().contains(&key));
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn at_most_four_orders_run_at_once() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    let pebble = Pebble::start(&network, 3600);
    let ip = network.new_ip();
    let names = Vec::from_iter((0..9).map(|number| format!("*.{number}.{NAME}"))).join(",");
    let command = pebble.dns_command();
    // Slow enough for unbounded orders to overlap.
    fs::write(
        &command,
        fs::read_to_string(&command)
            .unwrap()
            .replace("exec curl", "[ \"$1\" = cleanup ] || sleep 1; exec curl"),
    )
    .unwrap();
    let peer = peer_at(
        &network,
        None,
        &ip,
        &[("CLUSTER_HTTPS_DOMAINS", &names), ("CLUSTER_HTTPS_DNSCOMMAND", &command)],
    );
    peer.until("all are issued", || Ok(pebble.issued() >= 9)).unwrap();
    let calls = fs::read_to_string(pebble.path("calls")).unwrap();
    let mut running = 0;
    for call in calls.lines() {
        running += if call.starts_with("present") { 1 } else { -1 };
        assert!(running <= 4, "{calls}");
    }
}
