use super::*;
use crate::rpc::fixtures::{CID_1, bytes, cid_1, peer_a};

fn read<T: Deserialize<'static> + Default>(text: &str) -> Result<T, DecodeError> {
    decode(bytes(text).leak())
}

#[test]
fn bytes_are_accepted_in_every_encoding() {
    for text in
        ["a26869", "d9026869", "da00026869", "db000000026869", "c4026869", "c500026869", "c6000000026869"]
    {
        assert_eq!(read(text).map(Raw::bytes).unwrap(), b"hi");
    }
    assert_eq!(read("c0").map(Raw::text).unwrap(), "");
    assert_eq!(read("a2ff68").map(Raw::text).unwrap(), "\u{fffd}h");
    assert!(read("01").map(Raw::text).is_err());
    assert!(read("90").map(Raw::text).is_err());
}

#[test]
fn numbers_are_accepted_in_every_width() {
    for (text, number) in [
        ("05", 5),
        ("cc05", 5),
        ("cd0005", 5),
        ("ce00000005", 5),
        ("cf0000000000000005", 5),
        ("d005", 5),
        ("d10005", 5),
        ("d200000005", 5),
        ("d30000000000000005", 5),
        ("ca40a00000", 5),
        ("cb4014000000000000", 5),
        ("ff", -1),
        ("e0", -32),
        ("d0ff", -1),
        ("d1ffff", -1),
        ("d2ffffffff", -1),
        ("d3ffffffffffffffff", -1),
        ("ccff", 255),
        ("cdffff", 65535),
        ("ceffffffff", 4_294_967_295),
        ("cfffffffffffffffff", -1),
        ("c0", 0),
    ] {
        assert_eq!(read(text).map(|Number(number)| number), Ok(number), "{text}");
    }
    assert_eq!(read("cfffffffffffffffff").map(Number::unsigned), Ok(u64::MAX));
    assert_eq!(read("ceffffffff").map(Number::clamped), Ok(i32::MAX));
    assert!(read::<Number>("a135").is_err());
    assert_eq!(read::<bool>("c3"), Ok(true));
    assert_eq!(read::<bool>("c0"), Ok(false));
    assert!(read::<bool>("01").is_err());
}

#[test]
fn times_are_accepted_as_texts_bytes_and_extensions() {
    for (text, millis) in [
        ("a46553f100", 1_700_000_000_000),
        ("c4046553f100", 1_700_000_000_000),
        ("d6ff6553f100", 1_700_000_000_000),
        ("a8773594006553f100", 1_700_000_000_500),
        ("d7ff773594006553f100", 1_700_000_000_500),
        ("ac1dcd6500000000006553f100", 1_700_000_000_500),
        ("c70cff1dcd6500000000006553f100", 1_700_000_000_500),
        ("ac00000007fffffffffffffffb", 0),
        ("c0", 0),
    ] {
        assert_eq!(read(text).map(|Time(at)| at), Ok(UnixMillis(millis)), "{text}");
    }
    for text in ["ce6553f100", "a5323032332d", "a0", "d6016553f100"] {
        assert!(read::<Time>(text).is_err(), "{text}");
    }
}

#[test]
fn a_cid_with_trailing_bytes_is_refused() {
    assert_eq!(read("da0024<C1>").and_then(Raw::optional_cid::<64>).unwrap(), Some(cid_1()));
    assert_eq!(read("c424<C1>").and_then(Raw::optional_cid::<64>).unwrap().unwrap().to_string(), CID_1);
    let error = read("da0025<C1>00").and_then(Raw::optional_cid::<64>).unwrap_err().to_string();
    assert!(error.contains("trailing bytes in data buffer"), "{error}");
    assert!(read("a20170").and_then(Raw::optional_cid::<64>).is_err());
    assert_eq!(read("c0").and_then(Raw::optional_cid::<64>), Ok(None));
    assert_eq!(read("da0026<A>").and_then(Raw::optional_peer), Ok(Some(peer_a())));
    assert!(read("da0027<A>00").and_then(Raw::optional_peer).is_err());
}

#[test]
fn lists_and_maps_may_be_nil_and_unknown_addresses_are_left_out() {
    assert_eq!(read("c0").and_then(List::peers), Ok(vec![]));
    assert_eq!(read("92da0026<A>c0").and_then(List::peers), Ok(vec![peer_a()]));
    assert!(read("91a101").and_then(List::peers).is_err());
    let addresses = read("93a8<M2>a3ffff01a0").map(List::addresses).unwrap();
    assert_eq!(addresses.iter().map(ToString::to_string).collect::<Vec<_>>(), ["/ip4/10.0.0.1/tcp/4001"]);
    assert_eq!(read("c0").map(Map::texts), Ok(BTreeMap::new()));
    assert_eq!(read("82a16bc0c40162a163").map(Map::texts).unwrap().len(), 2);
    assert!(read("90").map(Map::texts).is_err());
}

#[test]
fn structs_are_accepted_as_maps_in_any_order_and_as_arrays() {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Fields {
        a: Number,
        b: Number,
        c: Number,
    }
    let fields = |text: &str| read(text).map(|Fields { a, b, c }| vec![a.0, b.0, c.0]);
    assert_eq!(fields("83a16101a16202a16303"), Ok(vec![1, 2, 3]));
    assert_eq!(fields("83a16303a16101c4016202"), Ok(vec![1, 2, 3]));
    assert_eq!(fields("83a16303a17a93a1619081c0c0a16101"), Ok(vec![1, 0, 3]));
    assert_eq!(fields("93010203"), Ok(vec![1, 2, 3]));
    assert_eq!(fields("9101"), Ok(vec![1, 0, 0]));
    assert_eq!(fields("c0"), Ok(vec![0; 3]));
    assert!(fields("81a161a0").unwrap_err().to_string().contains("expected a number"));
    assert!(fields("83a16101").is_err());
    assert!(fields("07").is_err());
}
