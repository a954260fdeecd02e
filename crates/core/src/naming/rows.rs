//! How names, records and domains are stored and sent (internals/wire-protocol.md#tables).

use std::time::Duration;

use super::name::{Ahead, Found, Life, Name, Secret, Settings, Version};
use crate::{
    Cid, PeerId, UnixMillis,
    claims::{Label, Owner},
    pinset::{RowReader, RowWriter},
    tables::{self, Row},
};

/// A signed IPNS record. Its row's key ends with the sequence number, so no merge can put an older record in its place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptRecord {
    /// When the row is deleted: at the record's expiry, or earlier unless somebody still wants it.
    pub until: UnixMillis,
    /// The record.
    pub bytes: Vec<u8>,
    /// If the key is followed, its last record whose content is complete. Otherwise empty.
    pub served: Vec<u8>,
}

/// Which name the gateways serve under a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Assignment {
    /// The key of the name.
    pub key: PeerId,
    /// Whether it rests on a DNSLink, and so gives way to another one.
    pub rests_on_dns: bool,
    /// The [number](Owner::number) of the name's owner, since followers get this row. Rows of 0.4.0 have none.
    pub owner: Option<u64>,
}

impl Assignment {
    /// Returns whether the domain is that of `name`. Two owners can have one key.
    pub fn is_of(&self, name: &Name) -> bool {
        // Only a tenant's domain rests on DNS.
        let may_be = !(self.rests_on_dns && name.owner.is_operator());
        name.key == Some(self.key) && self.owner.map_or(may_be, |owner| owner == name.owner.number())
    }
}

impl Row for KeptRecord {
    fn encode(&self) -> Vec<u8> {
        RowWriter::new(1).int(self.until.0).bytes(&self.served).raw(&self.bytes).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(row, 1)?;
        Some(Self { until: time(&mut row)?, served: row.bytes()?.to_vec(), bytes: row.rest().to_vec() })
    }
}

impl Row for Assignment {
    fn encode(&self) -> Vec<u8> {
        let row = RowWriter::new(1).byte(self.rests_on_dns.into()).bytes(&self.key.to_bytes());
        self.owner.into_iter().fold(row, RowWriter::int).finish()
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(row, 1)?;
        Some(Self { rests_on_dns: row.byte()? != 0, key: key(&mut row)?, owner: row.int() })
    }
}

impl Row for Name {
    fn encode(&self) -> Vec<u8> {
        let to =
            RowWriter::new(1).bytes(self.owner.as_str().as_bytes()).bytes(self.label.as_str().as_bytes());
        let to = write_all(to, self.key.iter(), |to, key| to.bytes(&key.to_bytes())).int(self.life.since.0);
        let to = write_all(to, self.life.secret.iter(), |to, secret| to.bytes(&secret.0));
        let to = write_all(
            write_settings(to, &self.settings),
            self.versions.iter(),
            |to, (version, is_withdrawn)| write_version(to, version).byte((*is_withdrawn).into()),
        );
        let to = to.int(self.floor.0).int(self.floor.1.0).int(self.ahead.sequence).int(self.ahead.until.0);
        let to = write_all(to, self.found.iter(), |to, Found { version, records }| {
            write_all(write_version(to, version), records.iter(), |to, (key, record)| {
                to.bytes(&key.to_bytes()).bytes(record)
            })
        });
        let to = to.int(self.problem.0.0).bytes(self.problem.1.as_bytes());
        // A zero is left out, as in the rows that are stored already.
        if self.reserved > 0 { to.int(self.reserved).finish() } else { to.finish() }
    }

    fn decode(row: &[u8]) -> Option<Self> {
        let from = &mut RowReader::new(row, 1)?;
        Some(Self {
            owner: Owner::read(from.bytes()?)?,
            label: Label::read(from.bytes()?)?,
            key: read_all(from, key)?.pop(),
            life: Life {
                since: time(from)?,
                secret: read_all(from, |from| Some(Secret(from.bytes()?.to_vec())))?.pop(),
            },
            settings: read_settings(from)?,
            versions: read_all(from, |from| Some((read_version(from)?, from.byte()? != 0)))?
                .into_iter()
                .collect(),
            floor: (from.int()?, time(from)?),
            ahead: Ahead { sequence: from.int()?, until: time(from)? },
            found: read_all(from, read_found)?.pop(),
            problem: (time(from)?, text(from)?),
            reserved: from.int().unwrap_or(0),
        })
    }
}

fn write_all<T>(
    to: RowWriter,
    all: impl ExactSizeIterator<Item = T>,
    write: fn(RowWriter, T) -> RowWriter,
) -> RowWriter {
    let to = to.int(all.len() as u64);
    all.fold(to, write)
}

fn read_all<T>(from: &mut RowReader<'_>, read: fn(&mut RowReader<'_>) -> Option<T>) -> Option<Vec<T>> {
    (0..from.int()?).map(|_| read(from)).collect()
}

fn time(from: &mut RowReader<'_>) -> Option<UnixMillis> {
    from.int().map(UnixMillis)
}

fn text(from: &mut RowReader<'_>) -> Option<String> {
    String::from_utf8(from.bytes()?.to_vec()).ok()
}

fn key(from: &mut RowReader<'_>) -> Option<PeerId> {
    PeerId::from_bytes(from.bytes()?).ok()
}

fn write_settings(to: RowWriter, settings: &Settings) -> RowWriter {
    let Settings { changed, keep, lifetime, ttl, replication: (min, max), pin_name, metadata } = settings;
    let to = to.int(changed.0).int(*keep).int(lifetime.as_secs()).int(ttl.as_secs());
    let to = to.int(min.cast_unsigned().into()).int(max.cast_unsigned().into()).bytes(pin_name.as_bytes());
    write_all(to, metadata.iter(), |to, (key, value)| to.bytes(key.as_bytes()).bytes(value.as_bytes()))
}

fn read_settings(from: &mut RowReader<'_>) -> Option<Settings> {
    Some(Settings {
        changed: time(from)?,
        keep: from.int()?,
        lifetime: Duration::from_secs(from.int()?),
        ttl: Duration::from_secs(from.int()?),
        replication: (from.int()? as i32, from.int()? as i32),
        pin_name: text(from)?,
        metadata: read_all(from, |from| Some((text(from)?, text(from)?)))?.into_iter().collect(),
    })
}

fn write_version(to: RowWriter, Version { sequence, time, cid, claim, restores, by }: &Version) -> RowWriter {
    to.int(*sequence).int(time.0).bytes(&cid.to_bytes()).int(*claim).optional(*restores).bytes(by.as_bytes())
}

fn read_version(from: &mut RowReader<'_>) -> Option<Version> {
    Some(Version {
        sequence: from.int()?,
        time: time(from)?,
        cid: Cid::try_from(from.bytes()?).ok()?,
        claim: from.int()?,
        restores: from.optional()?,
        by: text(from)?,
    })
}

fn read_found(from: &mut RowReader<'_>) -> Option<Found> {
    Some(Found {
        version: read_version(from)?,
        records: read_all(from, |from| Some((key(from)?, from.bytes()?.to_vec())))?,
    })
}

/// Merges two copies of a name part by part. One that cannot be read loses.
pub(crate) fn merge(ours: &mut tables::Version, theirs: tables::Version) {
    ours.marker = ours.marker.max(theirs.marker);
    match (Name::decode(&ours.val), Name::decode(&theirs.val)) {
        (Some(mut name), Some(other)) => {
            name.merge(other);
            ours.val = name.encode();
        }
        (name, other) if (other.is_some(), &theirs.val) > (name.is_some(), &ours.val) => {
            ours.val = theirs.val
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(sequence: u64, time: u64, content: u8) -> Version {
        let cid = Cid::try_from(&[1, 0x55, 0, 1, content][..]).unwrap();
        Version { sequence, time: UnixMillis(time), cid, claim: time, restores: None, by: "job".into() }
    }

    fn with(mut name: Name, versions: impl IntoIterator<Item = Version>) -> Name {
        name.versions.extend(versions.into_iter().map(|version| (version, false)));
        name.trim();
        name
    }

    fn site() -> Name {
        let key = Some((PeerId::random(), Secret(vec![7; 68])));
        with(Name::new(Owner::Operator, "site".parse().unwrap(), key, UnixMillis(1)), [version(1, 2, 1)])
    }

    fn merged(one: &Name, other: &Name) -> Name {
        let [mut one, other] =
            [one, other].map(|name| tables::Version { val: name.encode(), marker: (0, name.key.unwrap()) });
        merge(&mut one, other);
        Name::decode(&one.val).unwrap()
    }

    #[test]
    fn copies_merge_to_the_same_name_in_any_order() {
        let first = site();
        let mut removed = first.clone();
        let mut edited = first.clone();
        removed.remove(UnixMillis(9));
        edited.settings =
            Settings { changed: UnixMillis(5), keep: 1, replication: (-1, -1), ..edited.settings };
        edited.found =
            Some(Found { version: version(7, 7, 7), records: vec![(PeerId::random(), vec![1, 2])] });
        let busy = with(first.clone(), (2..20).map(|n| version(n, n + 1, n as u8)));
        let copies = [
            with(first.clone(), [version(2, 50, 99)]),
            with(edited, [version(2, 6, 98)]),
            busy,
            removed,
            first,
        ];
        for a in &copies {
            assert_eq!(merged(a, a), *a);
            for b in &copies {
                assert_eq!(merged(a, b), merged(b, a));
                assert_eq!(merged(a, b).sequence(), a.sequence().max(b.sequence()));
                for c in &copies {
                    assert_eq!(merged(&merged(a, b), c), merged(a, &merged(b, c)));
                }
            }
        }
        assert!(merged(&copies[0], &copies[1]).is_tied());
        assert!(merged(&copies[2], &copies[3]).claims().is_empty());
    }

    fn history(name: &Name) -> Vec<(u64, u64)> {
        name.kept().map(|(version, _)| (version.sequence, version.time.0)).collect()
    }

    #[test]
    fn versions_that_were_published_apart_get_numbers_of_their_own() {
        let mut first = site();
        first.settings.keep = 4;
        let longer = with(first.clone(), [version(2, 10, 2), version(3, 30, 3)]);
        let met = merged(&longer, &with(first, [version(2, 20, 4)]));
        assert!(met.repeats_a_number());

        let mut renumbered = met.clone();
        renumbered.renumber(4);
        renumbered.trim();
        assert_eq!(history(&renumbered), [(5, 30), (4, 20), (2, 10), (1, 2)]);
        assert_eq!(merged(&renumbered, &met), renumbered);
        assert!(!renumbered.repeats_a_number());
        assert_eq!([2, 3].map(|number| renumbered.earlier(Some(number)).unwrap().time.0), [10, 30]);

        let later = version(2, 20, 4);
        let mut told = with(site(), [later.clone()]);
        told.take_number_of((later.cid, later.claim), &renumbered);
        assert_eq!(history(&told), [(4, 20), (1, 2)]);

        // Another peer has published meanwhile.
        let mut again = merged(&renumbered, &with(met, [version(4, 40, 5)]));
        again.renumber(6);
        assert_eq!(history(&again), [(7, 40), (6, 30), (4, 20), (2, 10)]);
    }

    #[test]
    fn each_roll_back_goes_further_back() {
        let name = with(site(), [version(2, 3, 2), version(3, 4, 3)]);
        assert_eq!(name.earlier(None).unwrap().sequence, 2);
        let name = with(name, [Version { restores: Some(2), ..version(4, 5, 2) }]);
        assert_eq!(name.earlier(None).unwrap().sequence, 1);
        assert_eq!(with(name, [Version { restores: Some(1), ..version(5, 6, 1) }]).earlier(None), None);
    }
}
