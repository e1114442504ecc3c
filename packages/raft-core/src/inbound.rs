//! Validates messages from peers against an allowlist of types, and against the preconditions on which raft-rs would
//! panic.
//!
//! A message may be corrupt, addressed to another replica, or sent by a peer that has lost its data. It must be dropped
//! here, because a panic stops the node with all of its groups.

use raft::eraftpb::{ConfState, Message};
use raft::prelude::MessageType;
use raft::{Raft, StateRole};

use crate::storage::GroupStorage;

/// Real terms and indexes never come near this limit. Much larger ones could overflow or exceed JavaScript's safe
/// integers.
const TERM_OR_INDEX_MAX: u64 = 1 << 48;
/// The maximum number of members, voters and learners together, in a snapshot's configuration.
const MEMBERS_MAX: usize = 64;

pub fn is_valid(raft: &Raft<GroupStorage>, m: &Message) -> bool {
    let msg_type = match MessageType::from_i32(m.msg_type) {
        Some(msg_type) => msg_type,
        None => return false,
    };
    is_well_formed(raft, m)
        && match msg_type {
            MessageType::MsgAppend => is_valid_append(m),
            MessageType::MsgAppendResponse => is_valid_append_response(raft, m),
            MessageType::MsgSnapshot => is_valid_snapshot(m),
            // `history.rs` checks a heartbeat's commit index.
            MessageType::MsgHeartbeat
            | MessageType::MsgHeartbeatResponse
            | MessageType::MsgRequestVote
            | MessageType::MsgRequestVoteResponse
            | MessageType::MsgRequestPreVote
            | MessageType::MsgRequestPreVoteResponse
            | MessageType::MsgTimeoutNow => true,
            // The other types are either local to a replica, or forward proposals, reads and leadership transfers.
            // sherd does its own forwarding outside Raft.
            _ => false,
        }
}

/// Returns the snapshot's index if the message is a MsgSnapshot. raft-rs discards its log as soon as it accepts a
/// snapshot, so the caller must check that the snapshot's rows have already been received.
pub fn snapshot_index(m: &Message) -> Option<u64> {
    if m.msg_type != MessageType::MsgSnapshot as i32 {
        return None;
    }
    let metadata = m.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
    Some(metadata.map_or(0, |metadata| metadata.index))
}

fn is_well_formed(raft: &Raft<GroupStorage>, m: &Message) -> bool {
    let terms_and_indexes = [m.term, m.log_term, m.index, m.commit, m.commit_term, m.reject_hint];
    m.to == raft.id
        && m.from != 0
        && m.from != raft.id
        // Term 0 marks a local message.
        && m.term != 0
        && terms_and_indexes.iter().all(|value| *value < TERM_OR_INDEX_MAX)
        // sherd does not use these features.
        && m.priority == 0
        && m.deprecated_priority == 0
        && m.request_snapshot == 0
        // raft-rs reads entries and snapshots whatever the message's type is.
        && (m.msg_type == MessageType::MsgAppend as i32 || m.entries.is_empty())
        && (m.msg_type == MessageType::MsgSnapshot as i32 || m.snapshot.is_none())
}

/// Checks that the entries are consecutive from `m.index + 1` on, and that their terms never decrease.
fn is_valid_append(m: &Message) -> bool {
    // Index 0 would match the empty log of a new replica, which must start from a snapshot.
    if m.index == 0 || m.log_term == 0 || m.log_term > m.term {
        return false;
    }
    let (mut index, mut term) = (m.index, m.log_term);
    m.entries.iter().all(|entry| {
        let in_order = entry.index == index + 1 && entry.term >= term && entry.term <= m.term;
        index = entry.index;
        term = entry.term;
        in_order && (0..=2).contains(&entry.entry_type)
    })
}

/// Checks that a follower does not acknowledge more than the leader's log holds.
///
/// Only the leader of the message's term checks this. A leader that crashed before its own write was durable can
/// receive acknowledgements of entries that it has lost. It is no longer the leader then, and raft-rs ignores them.
fn is_valid_append_response(raft: &Raft<GroupStorage>, m: &Message) -> bool {
    let last = raft.raft_log.last_index();
    raft.state != StateRole::Leader || m.term != raft.term || (m.index <= last && m.reject_hint <= last)
}

fn is_valid_snapshot(m: &Message) -> bool {
    let metadata = match m.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref()) {
        Some(metadata) => metadata,
        None => return false,
    };
    metadata.index > 0
        && metadata.index < TERM_OR_INDEX_MAX
        && metadata.term > 0
        && metadata.term <= m.term
        && metadata.conf_state.as_ref().map_or(false, is_valid_conf_state)
}

/// Checks the invariants of `confchange::Changer`. raft-rs panics if a snapshot's configuration violates them.
fn is_valid_conf_state(state: &ConfState) -> bool {
    let joint = !state.voters_outgoing.is_empty();
    let members = state.voters.len() + state.learners.len() + state.voters_outgoing.len() + state.learners_next.len();
    !state.voters.is_empty()
        && members <= MEMBERS_MAX
        && [&state.voters, &state.learners, &state.voters_outgoing, &state.learners_next]
            .iter()
            .all(|ids| are_distinct_and_nonzero(ids))
        && state.learners.iter().all(|id| !state.voters.contains(id) && !state.voters_outgoing.contains(id))
        && state.learners_next.iter().all(|id| state.voters_outgoing.contains(id) && !state.voters.contains(id))
        && (joint || !state.auto_leave)
}

fn are_distinct_and_nonzero(ids: &[u64]) -> bool {
    ids.iter().enumerate().all(|(at, id)| *id != 0 && !ids[..at].contains(id))
}
