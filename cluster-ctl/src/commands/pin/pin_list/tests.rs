use super::*;
use cluster_client::PinMode;

const A: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
const B: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

fn read(text: &[u8]) -> Result<Vec<Entry>, String> {
    let found = entries(io::Cursor::new(text.to_vec()), link::mentions_cid).and_then(Iterator::collect);
    found.map_err(|error: io::Error| error.to_string())
}

/// Parses `text` as a pin list, after replacing `$A` and `$B` by CIDs. Formats each pin as `<CID> <name>`, plus ` d` for
/// direct pins, plus its metadata, and each note as `(<note>)`. Also asserts that the encoding and the line ends make no
/// difference.
fn shown(text: &str) -> Vec<String> {
    let text = text.replace("$A", A).replace("$B", B);
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let found = read(text.as_bytes()).unwrap();
    assert_eq!(read(&[b"\xef\xbb\xbf", text.as_bytes()].concat()).unwrap(), found, "with a byte-order mark");
    assert_eq!(read(&[&b"\xff\xfe"[..], &utf16].concat()).unwrap(), found, "in UTF-16");
    for end in ["\r", "\r\n"] {
        let other = text.replace("\r\n", "\n").replace('\n', end);
        assert_eq!(read(other.as_bytes()).unwrap(), found, "with {end:?}");
    }
    let show = |entry| match entry {
        Entry::Note(note) => format!("({note})"),
        Entry::Pin(listed) => {
            let options = listed.change.options;
            let cid = listed.change.cid.replace(A, "A").replace(B, "B");
            let mode = if options.mode == PinMode::Direct { " d" } else { "" };
            let pairs: String = options.metadata.iter().flatten().map(|(k, v)| format!(" {k}={v}")).collect();
            format!("{cid} {}{mode}{pairs}", options.name).trim_end().to_owned()
        }
    };
    found.into_iter().map(show).collect()
}

fn check(cases: &[(&str, &[&str])]) {
    let wrong = cases.iter().map(|(text, expected)| (text, shown(text), expected));
    let wrong: Vec<_> = wrong.filter(|(_, found, expected)| found != *expected).collect();
    assert!(wrong.is_empty(), "list, found, expected: {wrong:#?}");
}

const TITLE: &str = "(line 1 has no CID, and is taken for a title)";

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
fn without_a_header_every_cid_counts() {
    check(&[
        ("$A,a b\n$B,\"c, d\"\n", &["A a b", "B c, d"]),
        ("a, b;$A\nc;$B", &["A a, b", "B c"]),
        ("1\t$A\t916777216\n2\t$B\t2024-05-06T07:08:09Z\n", &["A", "B"]),
        ("a,image/png,$A\n", &["A"]),
        ("$A $B\n", &["A", "B"]),
        ("$A,$B,\n", &["A", "B"]),
        ("$A\n$A, $B;bafkqaaa", &["A", "A", "B", "bafkqaaa"]),
        ("$A | $B | bafkqaaa", &["A", "B", "bafkqaaa"]),
        ("\"$A\",\n'$B'\n- `$A`.\n", &["A", "B", "A"]),
        ("$A | a | b | PIN | Repl. Factor: 1--1 | Allocations: [$B]", &["A a | b"]),
        ("$A,$A.png\n$A indirect through $B\n", &["A"]),
        ("My pins,\n$A,a\n", &[TITLE, "A a"]),
        ("My pins\n\n$A\n", &[TITLE, "A"]),
        ("#1,$A\n#2,$A\n$B", &["(line 1, and perhaps later ones: a CID in a comment is left out)", "B"]),
        // What is damaged goes to the peer, which says why it is no CID.
        ("a,bafkrei…52zy\nb,$B\n", &["a,bafkrei…52zy", "B b"]),
        ("$A $Bx\n", &["A", "Bx"]),
    ]);
}

#[test]
fn tables_are_read_as_people_keep_them() {
    check(&[
        ("Pins, old and new\n;\nFile name;Size;IPFS Hash\na, b;1,5;$A\nTotal;2;\n", &[TITLE, "A a, b"]),
        ("Name,Zoe,\ncid,name,size\n$A,a,1\ncid,name,size\n$B,b\n", &[TITLE, "A a", "B b"]),
        ("Pins,\nname,link\na,https://ipfs.example/ipfs/$A\n", &[TITLE, "A a"]),
        ("#,cid,name\n1,$A,a\n# gone\n", &["A a"]),
        ("name,cid\n#1,$A\n#2,$B\n", &["A #1", "B #2"]),
        ("name,cid\nnone yet,\nbroken,x\n\"two\nlines\",$A\n", &["x broken", "A two\nlines"]),
        ("| name | cid |\n|---|---|\n| a | $A |\n", &["A a"]),
        ("name,cid\na,\"$A\n$B\"\n", &["A a", "B a"]),
        ("cid\n$A,$B\n", &[TITLE, "A", "B"]),
        ("name,hash,image,text\na,00ff,ipfs://$A,ipfs://$B\n", &["A a", "B a"]),
        ("name,cid\n$B,$A\n$A\n", &[&format!("A {B}"), "A"]),
        ("name,cid,size\na,$A,1\nb,,$B\n", &["A a", "b |  | B"]),
        (
            "cid,shard\n$A,$B\n$A,$B\n",
            &["A", "(line 2, and perhaps later ones: a CID outside the column of CIDs is left out)", "A"],
        ),
        ("name,cid\n", &[]),
    ]);
}

#[test]
fn links_stand_for_their_content() {
    check(&[
        ("https://gateway.ipfs.example/ipfs/$B/\nipfs.example/ipfs/$B#top\n", &["B", "B"]),
        ("https://$A.ipfs.dweb.example/\nhttp://$A.ipfs.localhost:8080\n", &["A", "A"]),
        ("ipfs://$A\nipfs://ipfs/$B\ndweb:/ipfs/$A\n", &["A", "B", "A"]),
        ("https://ipfs.example/ipfs/$A?download=true&filename=a%20b.png\n", &["A a b.png"]),
        ("[a](https://ipfs.example/ipfs/$A), <ipfs://$B>\n", &["A", "B"]),
        ("ipfs://$A/1,ipfs://$B/2\n", &["/ipfs/A/1", "/ipfs/B/2"]),
        ("a\thttps://$A.ipfs.dweb.example/b,%20(c).png\n", &["/ipfs/A/b, (c).png a"]),
        ("$A/a.png\n/ipfs/$A/100%25\n", &["/ipfs/A/a.png", "/ipfs/A/100%25"]),
        (
            "ipns://a.example\nhttps://a--b-example.ipns.dweb.example/\n",
            &["/ipns/a.example", "/ipns/a-b.example"],
        ),
        ("$A\nhttps://example.org/a.png\n", &["A", "https://example.org/a.png"]),
    ]);
}

#[test]
fn the_lists_of_pinning_services_are_read() {
    check(&[
        (
            r#"{"count":5,"rows":[
                {"id":"1","ipfs_pin_hash":"$A","date_unpinned":null,"metadata":{"name":"a","keyvalues":{"k":1}}},
                {"ipfs_pin_hash":"$B","metadata":{"name":null,"keyvalues":null}},
                {"ipfs_pin_hash":"bafkqaaa","date_unpinned":"2024-05-06T07:08:09.000Z"}]}"#,
            &[
                "A a k=1",
                "B",
                "(entries that the service lists as unpinned are left out: 1)",
                "(the list has 3 of the 5 pins that it counts: fetch its other pages too)",
            ],
        ),
        (
            r#"{"data":{"files":[{"cid":"$A","name":"a","keyvalues":{"k":"v"}}],"next_page_token":"x"}}"#,
            &["A a k=v"],
        ),
        (r#"{"root":{"/":"$A"},"shards":[{"/":"$B"}]} {"root":"$B","shards":["$A"]}"#, &["A", "B"]),
        (
            r#"{"count":2,"results":[{"requestid":"$B","status":"pinned","pin":{"cid":"$A","name":"a","meta":{"k":"v"}}}]}
               {"count":1,"results":[{"pin":{"cid":"$B"}}]} {"count":0,"results":[]}"#,
            &["A a k=v", "B"],
        ),
        (r#"{"Status":"pinned","Cid":"$A","Name":"a"}"#, &["A a"]),
        (r#"{"cid":"$A","name":null,"op":null,"shard_size":null,"pins":[{"peerId":"$B"}]}"#, &["A"]),
        (r#"["$A","ipfs://$B",{"/":"$A"}]"#, &["A", "B", "A"]),
        ("// w3 ls\n{\"root\":\"$A\",\"shards\":[\"$B\"]}", &[TITLE, "A"]),
        ("{}", &[]),
    ]);
}

#[test]
fn pins_know_their_line() {
    for (text, line) in
        [("title\n\n# more\nbafkqaaa", 4), ("title\n\nname,cid\n\n\"a\nb\",\n\n\nc,bafkqaaa", 9)]
    {
        let last = read(text.as_bytes()).unwrap().pop();
        assert!(matches!(&last, Some(Entry::Pin(pin)) if pin.line == Some(line)), "{last:?}");
    }
}

#[test]
fn files_that_are_not_lists_are_refused() {
    for (text, error) in [
        ("\nhello\n", "cannot read the list of pins: line 2 is not"),
        ("a,b\n1,2\n", "cannot read the list of pins: line 1 is not"),
        ("cid,name\nbafkqaaa,\"a\nbafkqaaa,b\n", "line 2 has a quotation mark that is not closed"),
        (
            r#"{"error":{"reason":"INVALID_CREDENTIALS"}}"#,
            "value 1 of the JSON is not a pin: no \"cid\" is among",
        ),
        ("{\"cid\":\"x\"}\n{\"cid\":", "EOF while parsing"),
    ] {
        let found = read(text.as_bytes()).unwrap_err();
        assert!(found.starts_with(error), "{text}: {found}");
    }
}
