//! Finds the rows in which two peers differ, without reading the others (internals/wire-protocol.md#tables).
//!
//! A *bucket* has the rows of one audience whose hashed names begin alike. One peer asks about buckets with its digests. The
//! other answers that they are the same, or with its rows, or for a large bucket with the digests of its parts.

use super::{
    Audience, Change, Floors, Rows, Spec, Version,
    floor::{gone, is_covered, read_floors, write_floors},
    rows::{VERSION, merged},
    stored::{self, DEPTH, read_digest, write_digest},
};
use crate::{
    pinset::{RowReader, RowWriter, ranges::RangeDigest},
    ports::datastore::{Snapshot, StoreError},
};
use std::collections::{BTreeMap, VecDeque};

/// A bucket with no more rows is sent whole.
const WHOLE: u64 = 256;

/// How many buckets one question names.
const ASKED_AT_ONCE: usize = 32;

/// How many rows a peer is sent without asking. It fetches more by itself.
const MAX_GIVEN: usize = 4096;

/// What one peer says to another.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Question {
    /// Rows for the other peer to merge.
    pub rows: Rows,
    buckets: Vec<(Vec<u8>, RangeDigest)>,
}

/// The reply to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    source: Source,
    /// One for each bucket of the question.
    findings: Vec<Finding>,
}

/// What every answer tells of the peer that gives it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Source {
    gives_guarded: bool,
    /// Changes with every row that it gives.
    digest: RangeDigest,
    floors: Floors,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Finding {
    /// The digest is the same, or the bucket is not for the peer that asks.
    Nothing,
    Rows(Rows),
    Parts(Vec<(u8, RangeDigest)>),
}

impl From<Rows> for Question {
    fn from(rows: Rows) -> Self {
        Self { rows, buckets: Vec::new() }
    }
}

/// What one comparison is about. Rows that wait for pins have their own, so that they never hold up trust or a revocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The open and the guarded tables.
    Small,
    /// The tables whose rows are written together with pins.
    WithPins,
    /// The public tables.
    Public,
}

impl Scope {
    /// Returns whether it covers the table with this prefix.
    pub fn has(self, table: &str) -> bool {
        Spec::of(table).is_some_and(|spec| self.audiences(true).contains(&spec.audience))
    }

    fn audiences(self, with_guarded: bool) -> &'static [Audience] {
        match (self, with_guarded) {
            (Self::Small, false) => &[Audience::Open],
            (Self::Small, true) => &[Audience::Open, Audience::Guarded],
            (Self::Public, _) => &[Audience::Public],
            (Self::WithPins, false) => &[],
            (Self::WithPins, true) => &[Audience::WithPins],
        }
    }
}

impl Question {
    /// Compares the buckets with those in `view`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn answer(&self, view: &dyn Snapshot, gives_guarded: bool) -> Result<Answer, StoreError> {
        let scope = match self.buckets.first().map(|(bucket, _)| bucket[0]) {
            Some(audience) if audience == Audience::WithPins as u8 => Scope::WithPins,
            Some(audience) if audience == Audience::Public as u8 => Scope::Public,
            _ => Scope::Small,
        };
        let given = scope.audiences(gives_guarded);
        let mut source =
            Source { gives_guarded, digest: RangeDigest::default(), floors: stored::floors(view)? };
        source.floors.retain(|table, _| Spec::of(table).is_some_and(|spec| given.contains(&spec.audience)));
        for audience in given {
            source.digest.add(stored::digest(view, &[*audience as u8])?);
        }
        let find = |(bucket, theirs): &(Vec<u8>, RangeDigest)| {
            let ours = stored::digest(view, bucket)?;
            if ours == *theirs || !given.iter().any(|audience| bucket[0] == *audience as u8) {
                Ok(Finding::Nothing)
            } else if ours.count.max(theirs.count) <= WHOLE || bucket.len() == DEPTH {
                stored::rows_in(view, bucket).map(Finding::Rows)
            } else {
                stored::parts(view, bucket).map(Finding::Parts)
            }
        };
        Ok(Answer { source, findings: self.buckets.iter().map(find).collect::<Result<_, _>>()? })
    }

    /// Encodes the question.
    pub fn encode(&self) -> Vec<u8> {
        let write = |to: RowWriter, (bucket, digest): &(Vec<u8>, _)| write_digest(to.bytes(bucket), *digest);
        self.buckets.iter().fold(RowWriter::new(VERSION).bytes(&self.rows.encode()), write).finish()
    }

    /// Decodes a question; `None` if it is malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = RowReader::new(bytes, VERSION)?;
        let mut question = Self::from(Rows::decode(from.bytes()?)?);
        while !from.is_empty() && question.buckets.len() < ASKED_AT_ONCE {
            let bucket = from.bytes().filter(|bucket| (1..=DEPTH).contains(&bucket.len()))?;
            question.buckets.push((bucket.to_vec(), read_digest(&mut from)?));
        }
        from.is_empty().then_some(question)
    }
}

impl Answer {
    /// Returns whether the peers have the same rows in all buckets of the question.
    pub fn is_same(&self) -> bool {
        self.findings.iter().all(|finding| *finding == Finding::Nothing)
    }

    /// Encodes the answer.
    pub fn encode(&self) -> Vec<u8> {
        let Source { gives_guarded, digest, floors } = &self.source;
        let start = write_floors(
            write_digest(RowWriter::new(VERSION).byte((*gives_guarded).into()), *digest),
            floors,
        );
        let write = |to: RowWriter, finding: &Finding| match finding {
            Finding::Nothing => to.byte(0),
            Finding::Rows(rows) => to.byte(1).bytes(&rows.encode()),
            Finding::Parts(parts) => {
                let to = to.byte(2).int(parts.len() as u64);
                parts.iter().fold(to, |to, (last, digest)| write_digest(to.byte(*last), *digest))
            }
        };
        self.findings.iter().fold(start, write).finish()
    }

    /// Decodes an answer; `None` if it is malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = RowReader::new(bytes, VERSION)?;
        let gives_guarded = from.byte()? != 0;
        let digest = read_digest(&mut from)?;
        let source = Source { gives_guarded, digest, floors: read_floors(&mut from)? };
        let mut findings = Vec::new();
        while !from.is_empty() && findings.len() < ASKED_AT_ONCE {
            findings.push(match from.byte()? {
                0 => Finding::Nothing,
                1 => Finding::Rows(Rows::decode(from.bytes()?)?),
                2 => {
                    let parts = (0..from.int()?).map(|_| Some((from.byte()?, read_digest(&mut from)?)));
                    Finding::Parts(parts.collect::<Option<_>>()?)
                }
                _ => return None,
            });
        }
        from.is_empty().then_some(Self { source, findings })
    }
}

/// One comparison, on the peer that asks.
#[derive(Debug)]
pub struct Comparison {
    scope: Scope,
    takes_guarded: bool,
    /// The buckets still to be compared. The last question has named the first ones.
    waiting: VecDeque<Vec<u8>>,
    /// The other peer, as its first answer has shown it.
    source: Option<Source>,
    /// Whether its rows have changed since. Then we may have only a part of that change.
    pub is_torn: bool,
    /// Whether it has had the same floors in all answers.
    has_steady_floors: bool,
    /// Whether any rows have differed. They may be tombstones that are left below a floor which we have already.
    has_differed: bool,
    /// What we lack, as far as it has been found and not taken out.
    pub found: Change,
    /// What the other peer lacks; `None` if that is too much to send.
    pub to_give: Option<Rows>,
}

impl Comparison {
    /// Begins a comparison.
    pub fn new(scope: Scope, takes_guarded: bool) -> Self {
        Self {
            scope,
            takes_guarded,
            waiting: scope.audiences(takes_guarded).iter().map(|audience| vec![*audience as u8]).collect(),
            source: None,
            is_torn: false,
            has_steady_floors: true,
            has_differed: false,
            found: Change::default(),
            to_give: Some(Rows::default()),
        }
    }

    /// Returns whether the other peer has let this one see its guarded rows.
    pub fn saw_guarded(&self) -> bool {
        self.takes_guarded && self.source.as_ref().is_some_and(|source| source.gives_guarded)
    }

    /// Takes in the answer to the last question, and returns the next; `None` at the end.
    ///
    /// # Errors
    /// When the store fails.
    pub fn step(
        &mut self,
        view: &dyn Snapshot,
        answer: Option<Answer>,
    ) -> Result<Option<Question>, StoreError> {
        if let Some(answer) = answer {
            self.take(view, answer)?;
        }
        let asked = self.waiting.iter().take(ASKED_AT_ONCE);
        let buckets = asked.map(|bucket| Ok((bucket.clone(), stored::digest(view, bucket)?)));
        let buckets = buckets.collect::<Result<Vec<_>, StoreError>>()?;
        if !buckets.is_empty() {
            return Ok(Some(Question { rows: Rows::default(), buckets }));
        }
        // Only now do we have all rows below its floors.
        if let Some(source) = self.source.as_ref().filter(|_| self.has_steady_floors) {
            let mut ours = stored::floors(view)?;
            let taken = self.scope.audiences(self.takes_guarded);
            self.found.floors = source.floors.clone();
            self.found.floors.retain(|table, floor| {
                Spec::of(table).is_some_and(|spec| taken.contains(&spec.audience))
                    && (ours.entry(table).or_default().raise(floor) || self.has_differed)
            });
        }
        Ok(None)
    }

    fn take(&mut self, view: &dyn Snapshot, Answer { source, findings }: Answer) -> Result<(), StoreError> {
        let first = self.source.get_or_insert_with(|| source.clone());
        let asked = Vec::from_iter(self.waiting.drain(..self.waiting.len().min(ASKED_AT_ONCE)));
        self.is_torn |= *first != source;
        self.has_steady_floors &= first.floors == source.floors && findings.len() == asked.len();
        for (bucket, finding) in asked.into_iter().zip(findings) {
            match finding {
                Finding::Rows(theirs) => self.compare_rows(view, &bucket, theirs, &source.floors)?,
                Finding::Parts(theirs) if bucket.len() < DEPTH => {
                    let [ours, theirs] = [stored::parts(view, &bucket)?, theirs].map(BTreeMap::from_iter);
                    let differing = (0..=u8::MAX).filter(|last| ours.get(last) != theirs.get(last));
                    self.waiting.extend(differing.map(|last| [&bucket[..], &[last]].concat()));
                }
                Finding::Parts(_) | Finding::Nothing => {}
            }
        }
        Ok(())
    }

    fn compare_rows(
        &mut self,
        view: &dyn Snapshot,
        bucket: &[u8],
        theirs: Rows,
        their_floors: &Floors,
    ) -> Result<(), StoreError> {
        let ours = stored::rows_in(view, bucket)?;
        let our_floors = stored::floors(view)?;
        self.has_differed = true;
        self.found.gone.0.extend(gone(&ours, &theirs, their_floors).0);
        self.found.rows.0.extend(news(&theirs, &ours, &our_floors).0);
        if let Some(to_give) = &mut self.to_give {
            to_give.0.extend(news(&ours, &theirs, their_floors).0);
        }
        self.to_give.take_if(|rows| rows.len() > MAX_GIVEN);
        Ok(())
    }
}

/// Returns those of `rows` that would change a peer which has `known` and `floors`.
fn news(rows: &Rows, known: &Rows, floors: &Floors) -> Rows {
    let is_news = |(name, version): &(&str, &Version)| {
        let old = known.0.get(*name);
        merged(name, old, version).is_some() && (old.is_some() || !is_covered(floors, name, version))
    };
    rows.iter().filter(is_news).map(|(name, version)| (name.to_owned(), version.clone())).collect()
}
