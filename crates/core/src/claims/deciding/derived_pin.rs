//! Derives the pin that serves the changed claims.

use super::Draft;
use crate::{
    Pin, PinDepth,
    claims::deriving::{derive, raise},
};

impl Draft<'_> {
    /// Returns the pin, without holders; `None` if nothing keeps the CID.
    pub(super) fn derive_pin(&self, has_all_claims: bool) -> Option<Pin> {
        let derived = derive(&self.claims, self.writer.expiry_time);
        let mut pin = if has_all_claims { derived } else { self.at_least_current(derived) }?;

        // The tracker makes only a derived pin direct again. Its recursive claims may be yet to arrive here.
        let may_become_direct = has_all_claims && pin.is_claimed;
        if let Some(current) = self.writer.current_pin()
            && current.depth != PinDepth::DIRECT
            && !may_become_direct
        {
            pin.depth = current.depth;
        }
        self.carry_history_over(&mut pin);
        pin.timestamp = Some(self.writer.now.seconds());
        Some(pin)
    }

    /// The current pin may serve a claim that this peer lacks, so it loses nothing.
    fn at_least_current(&self, derived: Option<Pin>) -> Option<Pin> {
        let Some(current) = self.writer.current_pin().filter(|pin| pin.is_claimed) else { return derived };
        let mut pin = derived.unwrap_or_else(|| current.clone());
        raise(&mut pin, current);
        pin.is_claimed = true;
        Some(pin)
    }

    /// Sets the fields that say where the pin comes from. No claim has them.
    fn carry_history_over(&self, pin: &mut Pin) {
        let current = self.writer.current_pin();
        let requested = self.requested.as_ref();
        pin.options.pin_update = requested.or(current).and_then(|pin| pin.options.pin_update);
        pin.created = current.or(requested).and_then(|pin| pin.created);
        // A pin from Go or from an import has only its timestamp. With Raft, stored entries must give the bytes that they gave.
        if !self.writer.is_raft() {
            pin.created = current.and_then(Pin::inherited_creation).or(pin.created);
        }
        pin.lineage = requested.map(|pin| pin.lineage.clone()).unwrap_or_default();
        pin.keep_lineage_of(current);
    }
}
