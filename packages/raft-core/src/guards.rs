//! Checks the preconditions of calls into raft-rs.

use prost::Message as _;
use raft::eraftpb::{ConfChangeV2, Message};
use raft::prelude::EntryType;
use raft::{Changer, Raft, StateRole};

use crate::output::DropReason;
use crate::storage::GroupStorage;

type Replica = Raft<GroupStorage>;

pub fn is_leader(raft: &Replica) -> bool {
    raft.state == StateRole::Leader
}

/// Without this check, a follower would forward the proposal, which could then take effect long after its client
/// received an error.
pub fn reason_to_drop_proposal(raft: &Replica) -> Option<DropReason> {
    if !is_leader(raft) {
        Some(DropReason::NotLeader)
    } else if raft.lead_transferee.is_some() {
        Some(DropReason::Transferring)
    } else {
        None
    }
}

/// Without this check, a follower would forward the read, and a leader that has not yet committed an entry in its term
/// would silently drop it (thesis 6.4).
pub fn reason_to_drop_read(raft: &Replica) -> Option<DropReason> {
    if is_leader(raft) && raft.commit_to_current_term() {
        None
    } else {
        Some(DropReason::NotLeader)
    }
}

/// Whether the leader and the sender of `response` form a quorum. In a joint configuration, they must be a majority of
/// both the old and the new voters.
pub fn forms_quorum_with_sender(raft: &Replica, response: &Message) -> bool {
    let pair = [raft.id, response.from].iter().copied().collect();
    is_leader(raft) && response.term == raft.term && raft.prs().has_quorum(&pair)
}

/// Without this check, raft-rs would replace some changes with an empty entry and report success: a change while
/// another is pending, a new change in a joint configuration, and leaving a configuration that is not joint. Any other
/// invalid change would be detected only when each replica applies it.
pub fn reason_to_drop_conf_change(raft: &Replica, change: &ConfChangeV2) -> Option<DropReason> {
    if let Some(reason) = reason_to_drop_proposal(raft) {
        return Some(reason);
    }
    let joint = !raft.prs().conf().to_conf_state().voters_outgoing.is_empty();
    if raft.has_pending_conf() || (joint && !change.leave_joint()) {
        return Some(DropReason::ChangePending);
    }
    // raft-rs would treat an explicit transition without changes as both leaving and entering a joint configuration.
    if change.changes.is_empty() && !change.leave_joint() {
        return Some(DropReason::InvalidChange);
    }
    if change.changes.iter().any(|single| single.node_id == 0) {
        return Some(DropReason::InvalidChange);
    }
    let mut changer = Changer::new(raft.prs());
    let outcome = if change.leave_joint() {
        changer.leave_joint()
    } else if let Some(auto_leave) = change.enter_joint() {
        changer.enter_joint(auto_leave, &change.changes)
    } else {
        changer.simple(&change.changes)
    };
    outcome.err().map(|_| DropReason::InvalidChange)
}

/// Whether a leader or candidate is no longer a voter, and must step down. raft-rs no longer tracks the progress of
/// such a leader, and would panic at the next commit.
pub fn must_step_down(raft: &Replica) -> bool {
    !raft.promotable() && raft.state != StateRole::Follower
}

/// Decodes a membership change. Returns `None` for malformed data, which all replicas then ignore.
pub fn decode_conf_change(kind: EntryType, data: &[u8]) -> Option<ConfChangeV2> {
    match kind {
        EntryType::EntryConfChangeV2 => ConfChangeV2::decode(data).ok(),
        // sherd proposes only ConfChangeV2.
        EntryType::EntryConfChange | EntryType::EntryNormal => None,
    }
}
