//! The JSON of the Pinning Service API: the exact bytes that a peer writes, and the forms that clients send.

use cluster_api_types::{
    json,
    pinsvc::{Failure, FailureCause, Pin, PinResults, PinStatus, Status},
};

fn line<T: serde::Serialize>(value: &T) -> String {
    let mut out = Vec::new();
    json::to_line(value, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

#[test]
fn answers_have_the_keys_of_the_specification() {
    let text = |text: &str| text.to_owned();
    let status = PinStatus {
        requestid: text("bafkqaaa"),
        status: Status::Failed,
        created: "2026-01-31T10:20:30.000000012Z".parse().unwrap(),
        pin: Pin {
            cid: "bafkqaaa".into(),
            name: Some(text("a <b>")),
            origins: Some(vec!["/ip4/192.0.2.1/tcp/4001".into()]),
            meta: Some([(text("k"), text("v"))].into()),
        },
        delegates: vec!["/ip4/192.0.2.2/tcp/4001".into()],
        info: [(text("status_details"), text("no space"))].into(),
    };
    let results = PinResults { count: 12, results: vec![status.clone(), PinStatus::default()] };
    let golden = concat!(
        r#"{"count":12,"results":[{"requestid":"bafkqaaa","status":"failed","created":"2026-01-31T10:20:30.000000012Z","#,
        r#""pin":{"cid":"bafkqaaa","name":"a \u003cb\u003e","origins":["/ip4/192.0.2.1/tcp/4001"],"meta":{"k":"v"}},"#,
        r#""delegates":["/ip4/192.0.2.2/tcp/4001"],"info":{"status_details":"no space"}},"#,
        r#"{"requestid":"","status":"queued","created":"0001-01-01T00:00:00Z","pin":{"cid":null},"delegates":[]}]}"#,
        "\n"
    );
    assert_eq!(line(&results), golden);
    assert_eq!(json::from_slice::<PinResults>(golden.as_bytes()).unwrap(), results);
    assert_eq!(line(&PinResults::default()), "{\"count\":0,\"results\":[]}\n");

    let failure = Failure { error: FailureCause { reason: text("NOT_FOUND"), details: text("no such pin") } };
    assert_eq!(line(&failure), "{\"error\":{\"reason\":\"NOT_FOUND\",\"details\":\"no such pin\"}}\n");
}

#[test]
fn missing_and_empty_values_are_distinguished() {
    let read = |text: &str| json::from_slice::<Pin>(text.as_bytes());
    let bare = Pin { cid: "bafkqaaa".into(), ..Pin::default() };
    for text in
        [r#"{"cid":"bafkqaaa"}"#, r#"{"cid":"bafkqaaa","name":null,"origins":null,"meta":null,"of_later":1}"#]
    {
        assert_eq!(read(text).unwrap(), bare, "{text}");
    }
    let emptied = read(r#"{"cid":"bafkqaaa","name":"","origins":[],"meta":{}}"#).unwrap();
    assert_eq!((emptied.name.as_deref(), emptied.origins), (Some(""), Some(vec![])));
    assert!(read(r#"{"cid":"bafkqaaa","meta":{"k":1}}"#).is_err());
}
