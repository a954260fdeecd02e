use super::*;
use cluster_client::{PinMode, api_types::BulkChange};

const A: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
const B: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

fn read(text: &[u8]) -> Result<Vec<BulkChange>, String> {
    let found = entries(io::Cursor::new(text.to_vec())).and_then(Iterator::collect);
    found.map_err(|error: io::Error| error.to_string())
}

/// Parses `text` as a pin list and formats each pin as `<CID> <name>`, plus ` d` for direct pins. Also asserts that a
/// byte-order mark or UTF-16 encoding makes no difference.
fn shown(text: &str) -> Vec<String> {
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let found = read(text.as_bytes()).unwrap();
    assert_eq!(read(&[b"\xef\xbb\xbf", text.as_bytes()].concat()).unwrap(), found, "with a byte-order mark");
    assert_eq!(read(&[&b"\xff\xfe"[..], &utf16].concat()).unwrap(), found, "in UTF-16");
    let show = |change: BulkChange| {
        let cid = change.cid.as_str().replace(A, "A").replace(B, "B");
        let mode = if change.options.mode == PinMode::Direct { " d" } else { "" };
        format!("{cid} {}{mode}", change.options.name).trim_end().to_owned()
    };
    found.into_iter().map(show).collect()
}

#[test]
fn all_formats_are_read() {
    for (text, expected) in [
        (format!("# mine\n\n{A}\r\n  /ipfs/{B}  \n\nbroken line\n"), &["A", "B", "broken line"][..]),
        (format!("{A} recursive\n{B} direct a b\n{B} indirect\n"), &["A", "B a b d"]),
        (format!("{A} | a b | PIN | Repl\n{B} |  | PIN-DIRECT | Repl"), &["A a b", "B  d"]),
        (format!("{A} my remark\n"), &["A"]),
        (
            format!(
                "{{\"cid\":\"{A}\",\"name\":\"n\",\"type\":\"pin\",\"allocations\":[],\"mode\":\"direct\"}}\n"
            ),
            &["A n d"],
        ),
        (format!("{{\n  \"cid\": \"{A}\"\n}}\n{{\n  \"cid\": \"{B}\"\n}}\n"), &["A", "B"]),
        (format!("[{{\"cid\":\"{A}\"}},{{\"cid\":\"{B}\"}}]"), &["A", "B"]),
        (
            format!(
                "{{\"Keys\":{{\"{A}\":{{\"Type\":\"recursive\",\"Name\":\"n\"}},\"{B}\":{{\"Type\":\"indirect\"}}}}}}"
            ),
            &["A n"],
        ),
        (
            format!("{{\"Cid\":\"{A}\",\"Type\":\"direct\"}}\n{{\"Cid\":\"{B}\",\"Type\":\"recursive\"}}\n"),
            &["A  d", "B"],
        ),
        (format!("Name,CID,Size\n\"a, b\",{A},1\nc,{B},2\n,,\n"), &["A a, b", "B c"]),
        (format!("size;what\n1;{A}\n2;x\n"), &["A", "x"]),
        (format!("cid\n{A}\n{B}\n"), &["A", "B"]),
        (String::new(), &[]),
    ] {
        assert_eq!(shown(&text), expected, "{text}");
    }
}

#[test]
fn files_that_are_not_lists_are_refused() {
    for (text, error) in [
        ("\nhello\n", "cannot read the list of pins: line 2 is not"),
        ("a,b\n1,2\n", "cannot find the table's CID column"),
        ("{\"cid\":\"x\"}\n{\"cid\":", "EOF while parsing"),
    ] {
        let found = read(text.as_bytes()).unwrap_err();
        assert!(found.starts_with(error), "{text}: {found}");
    }
}
