//! The row that stands for the operator's pin while its CID has other claims.

use super::{Draft, WriterState};
use crate::{
    Pin, PinKind,
    claims::{Claim, End, Owner, plain_pin::PlainPin},
};

impl Draft<'_> {
    pub(super) fn put_operators(&mut self, pin: Pin) {
        let request = self.operators_row().map_or(0, |row| row.request);
        self.put(Claim { request, ..Claim::new(Owner::Operator, pin) });
    }

    pub(super) fn operators_row(&self) -> Option<&Claim> {
        self.claims.iter().find(|claim| claim.is_operators_pin())
    }

    /// With the Merkle-CRDT, an upload that finds no pin of the operator makes a row with a number of its own, and so overwrites
    /// none that it has not seen. This leaves one row: the first pin, with what the others add to it.
    pub(super) fn join_operators_rows(&mut self) {
        if self.claims.iter().filter(|claim| claim.is_operators_pin()).count() < 2 {
            return;
        }
        let rows = self.claims.extract_if(.., |claim| claim.is_operators_pin());
        let (mut live, ended): (Vec<_>, Vec<_>) = rows.partition(Claim::is_live);
        live.sort_by_key(|row| (row.pin.created_at(), row.request));
        let joined = live
            .into_iter()
            .reduce(|first, later| Claim { pin: first.pin.strengthened_by(&later.pin), ..first });
        self.claims.extend(joined.or_else(|| ended.into_iter().max_by_key(|row| row.pin.timestamp)));
    }

    /// A pin of the operator has no row until a tenant shares it. With the Merkle-CRDT, it may also have lost to a claim that
    /// another peer made at the same time.
    pub(super) fn adopt_operators_pin(&mut self) {
        let row = self.operators_row();
        let Some(plain) = self.plain_pin_beside(row) else { return };
        let mut claim = match row.filter(|row| plain.is_copy_of(row)) {
            Some(row) => row.clone(),
            None => Claim {
                request: row.map_or(0, |row| row.request),
                ..Claim::new(Owner::Operator, plain.in_place_of(row))
            },
        };
        // Otherwise a hidden version would be found again.
        claim.pin.timestamp = claim.pin.timestamp.max(plain.pin.timestamp);
        // A new pin cancels an unsent removal. Only an ended claim then shows that the operator has unpinned this version.
        if self.writer.current_pin().is_none() {
            claim.end.get_or_insert(End { at: self.writer.now, failure: None });
        }
        self.put(claim);
    }

    /// Finds the present version if it is plain, or else the newest hidden one that is later than the operator's `row`.
    fn plain_pin_beside(&self, row: Option<&Claim>) -> Option<PlainPin> {
        let WriterState { key, before, hidden_versions, .. } = self.writer;
        let shown = before.and_then(|before| PlainPin::decode(key, before.value()));
        let is_later = |plain: &PlainPin| row.is_none_or(|row| plain.pin.timestamp > row.pin.timestamp);
        let hidden = hidden_versions.iter().filter_map(|value| PlainPin::decode(key, value));
        let readable = hidden.filter(|plain| plain.pin.kind != PinKind::Bad);
        shown.or(readable.filter(is_later).max_by_key(|plain| plain.pin.timestamp))
    }

    /// Only a derived `pin` has a row for the operator. Returns that row if it becomes a plain pin without a user's request, and
    /// could meet a concurrent change.
    pub(super) fn delete_operators_row_unless_shared(&mut self, pin: Option<&Pin>) -> Option<Claim> {
        if pin.is_some_and(|pin| pin.is_claimed) {
            return None;
        }
        let row = self.claims.extract_if(.., |claim| claim.is_operators_pin()).last()?;
        if pin.is_none() || self.requested.is_some() || self.writer.is_raft() {
            return None;
        }
        self.changed_automatically.insert(row.name());
        Some(row)
    }
}
