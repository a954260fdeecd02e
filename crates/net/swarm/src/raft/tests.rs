//! Tests client and server over in-memory pipes, with a paused clock that jumps to the next timer.

mod calling;
mod serving;
mod wire;

use super::*;
use wire::{Members, Wire};

#[test]
fn every_lane_has_its_own_protocol() {
    for lane in RaftLane::ALL {
        assert_eq!(protocol_of(lane).iter().map(lane_of).collect::<Vec<_>>(), [Some(lane)]);
    }
    assert_eq!(lane_of(&crate::host::OWN_RPC_PROTOCOL), None);
}
