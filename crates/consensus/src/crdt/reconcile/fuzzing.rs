//! The fuzz target for both sides of a reconciliation.

use super::{
    Answer, Question, Said, Source,
    session::{Session, Step},
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::datastore::{Row, Snapshot, StoreError, Tree},
};
use prost::Message;
use std::ops::{Bound, RangeBounds};

/// A store with a few elements.
struct Few;

impl Snapshot for Few {
    fn get(&self, _: Tree, _: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(None)
    }

    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        let rows = (0..5).map(|number| ([&[1, 0x55, 0, 1, number][..], &[7; 32]].concat(), vec![1, 1, 1, 9]));
        let is_asked =
            |row: &Row| tree == Tree::Elements && RangeBounds::<[u8]>::contains(&(from, to), &row.0[..]);
        Ok(rows.filter(is_asked).take(limit).collect())
    }

    fn page_back(&self, _: Tree, _: Bound<&[u8]>, _: Bound<&[u8]>, _: usize) -> Result<Vec<Row>, StoreError> {
        Ok(Vec::new())
    }
}

/// Answers `bytes` as a question, and gives the answers in `bytes` to a session.
pub(crate) fn reconcile(mut bytes: &[u8]) {
    if let Ok(question) = Question::decode(bytes) {
        assert!(Source { life: Some(0) }.answer(&Few, &question).is_ok());
    }
    let Ok(source) = PeerId::from_bytes(&[0, 1, 1]) else { return };
    let mut session = Session::new(source, UnixMillis(0));
    let mut first = Some(Answer { token: Some(0), said: Some(Said::Status(Box::default())) });
    while let Ok(Some(step)) = session.next(&Few, UnixMillis(0)) {
        let mut next = || first.take().or_else(|| Answer::decode_length_delimited(&mut bytes).ok());
        match step {
            Step::Ask(_) if next().and_then(|answer| session.on_answer(answer)).is_some() => {}
            Step::Stage(_) => {}
            Step::Ask(_) | Step::Finish(_) => return,
        }
    }
}
