use crate::{Encrypted, Identity, Manifest, ReadError, Writer, parse_recipients};
use cluster_core::{
    ClusterSecret, PeerId, UnixMillis,
    backup::Contents,
    ports::datastore::{Row, Tree},
};

/// age encrypts so many bytes at a time, and adds a tag to them.
const CHUNK: usize = 64 << 10;
const TAG: usize = 16;

fn key(secret: u8) -> Identity {
    Identity::of_cluster(&ClusterSecret::from_bytes([secret; 32])).unwrap()
}

fn read(file: &[u8], secret: u8) -> Result<Vec<(Tree, Row)>, ReadError> {
    Encrypted::open(file)?.with_identities(&[key(secret)])?.collect()
}

#[test]
fn only_a_whole_file_with_the_right_key_is_read() {
    let manifest = Manifest::new(PeerId::random(), &[], UnixMillis(1), Contents::default(), Vec::new());
    assert!(manifest.is_supported() && !Manifest { format: 2, ..manifest.clone() }.is_supported());
    // The first row ends with the first chunk, so a file without the second has only sound chunks and rows.
    let filling = CHUNK - serde_json::to_vec(&manifest).unwrap().len() - 1 - 10;
    let rows = [(Tree::Pins, (vec![1], vec![2; filling])), (Tree::Tables, (vec![3], Vec::new()))];
    let mut writer = Writer::to_recipients(&[key(1).recipient()], &manifest, Vec::new()).unwrap();
    rows.iter().for_each(|(tree, row)| writer.push(*tree, row).unwrap());
    let file = writer.finish().unwrap();

    assert_eq!(read(&file, 1).unwrap(), rows);
    assert!(matches!(read(&file, 2), Err(ReadError::WrongKey)));
    for place in [0, 30, CHUNK / 2, file.len() - 10 - TAG, file.len() - 1] {
        assert!(read(&file[..place], 1).is_err(), "cut at {place}");
        let mut flipped = file.clone();
        flipped[place] ^= 1;
        assert!(read(&flipped, 1).is_err(), "flipped at {place}");
    }
    assert!(read(&[&file[..], b"more"].concat(), 1).is_err());

    let encrypted = Encrypted::open(&file[..]).unwrap();
    let pass = |secret| encrypted.header().pass_key_to(&[key(secret)], &key(3).recipient());
    assert!(matches!(pass(2), Err(ReadError::WrongKey)));
    let passed = pass(1).unwrap();
    assert_eq!(encrypted.with_file_key(&passed, &key(3)).unwrap().flatten().collect::<Vec<_>>(), rows);
}

#[test]
fn a_recipient_of_low_order_is_refused() {
    let zero = bech32::encode::<bech32::Bech32>(bech32::Hrp::parse_unchecked("age"), &[0; 32]).unwrap();
    assert!(parse_recipients(&zero).is_err());
}

#[test]
fn recipients_are_read_from_lists_as_editors_save_them() {
    let [one, two] = [1, 2].map(|number| key(number).recipient().to_string());
    for text in [format!("\u{feff}# ours\r\n{one}\r\n\r\n{two} # theirs\r\n"), format!("{one}, \"{two}\"\r")]
    {
        let read = parse_recipients(&text).unwrap();
        assert_eq!(Vec::from_iter(read.iter().map(ToString::to_string)), [&*one, &*two]);
    }
    assert!(parse_recipients("# none\r\n").is_err() && parse_recipients(&format!("{one}\nage1x")).is_err());
}

#[test]
fn the_key_of_a_cluster_secret_never_changes() {
    assert_eq!(
        key(1).recipient().to_string(),
        "age1gfvdxyqrkq2ywvca8gllefg0uphnta2lsvrwemlaczyrl3rr2p8s793m4r"
    );
}

#[test]
fn the_id_of_a_peer_gives_the_public_half_of_its_backup_key() {
    let key = libp2p_identity::Keypair::ed25519_from_bytes([7; 32]).unwrap();
    let recipient = Identity::of_peer(&key).unwrap().recipient().to_string();
    assert_eq!(crate::recipient_of(&key.public().to_peer_id()).unwrap().to_string(), recipient);
    assert_eq!(
        recipient, "age1wcwc3myrqsfer807n4x364h30ejneryegzpd7kcn0wg2ptnwma6qfgnx5h",
        "old backups depend on it"
    );
}
