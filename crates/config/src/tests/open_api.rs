//! Tests for detecting APIs that are exposed to the network without a password.

use super::*;

const REST_ADDRESS: &str = "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS";

fn open(listen: &str, more: &str) -> Vec<OpenApiError> {
    parse(&format!("{MINIMAL}[api.restapi]\nhttp_listen_multiaddress = \"{listen}\"\n{more}"))
        .unwrap()
        .open_apis()
}

#[test]
fn an_open_api_is_found() {
    let errors = open("/ip4/0.0.0.0/tcp/9094", "");
    assert_eq!((errors.len(), errors[0].section), (1, "api.restapi"));
    assert!(errors[0].to_string().contains("--allow-open-api"));
    assert_eq!(open("/ip4/0.0.0.0/tcp/9094", "basic_auth_credentials = { user = \"word\" }"), []);
    assert_eq!(open("/ip4/127.0.0.1/tcp/9094", ""), []);
    assert_eq!(open("/ip6/::1/tcp/9094", ""), []);
    let by_libp2p = |ip: &str, more: &str| {
        let key = "id = \"".to_owned() + PEER + "\"\nprivate_key = \"" + PEER_KEY + "\"\n";
        let listen = format!("libp2p_listen_multiaddress = \"/ip4/{ip}/tcp/9098\"\n");
        open("/ip4/127.0.0.1/tcp/9094", &(key + &listen + more))
    };
    assert!(by_libp2p("0.0.0.0", "")[0].to_string().contains("tcp/9098"));
    assert_eq!(by_libp2p("127.0.0.1", ""), []);
    assert_eq!(by_libp2p("0.0.0.0", "basic_auth_credentials = { user = \"word\" }"), []);
    let proxy = |more: &str| {
        let text =
            format!("{MINIMAL}[api.ipfsproxy]\nlisten_multiaddress = \"/ip4/0.0.0.0/tcp/9095\"\n{more}");
        parse(&text).unwrap().open_apis()
    };
    assert_eq!(proxy("")[0].section, "api.ipfsproxy");
    assert_eq!(proxy("basic_auth_credentials = { user = \"word\" }"), []);
}

#[test]
fn only_a_variable_or_the_file_of_a_go_peer_decides_that_it_is_open() {
    let decided = |config: &Config| -> Vec<bool> {
        config.open_apis().iter().map(|open| config.is_meant_to_be_open(open)).collect()
    };
    let closed = format!("{MINIMAL}[api.restapi]\n[api.pinsvcapi]\n");
    let opened = closed.replace("svcapi]", "svcapi]\nhttp_listen_multiaddress = \"/ip4/0.0.0.0/tcp/9097\"");
    let environment = Environment::of([(REST_ADDRESS, "/ip4/0.0.0.0/tcp/9094")]);
    assert_eq!(decided(&parse(&closed).unwrap()), [false; 0]);
    assert_eq!(decided(&parse(&opened).unwrap()), [false]);
    assert_eq!(decided(&parse_with(&closed, &environment).unwrap()), [true]);
    // Exposure is considered intentional only for the API whose listen address comes from the environment. Variables
    // for other keys make no difference.
    assert_eq!(decided(&parse_with(&opened, &environment).unwrap()), [true, false]);
    let elsewhere = Environment::of([("CLUSTER_PINSVCAPI_READTIMEOUT", "1s")]);
    assert_eq!(decided(&parse_with(&opened, &elsewhere).unwrap()), [false]);
    let of_go = parse(&opened).unwrap();
    assert_eq!(decided(&Config { format: ConfigFormat::Json, ..of_go }), [true]);
}
