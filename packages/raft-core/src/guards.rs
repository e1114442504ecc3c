//! Preconditions for calls into raft-rs. Each comment says what would go wrong without the check.

use prost::Message as _;
use raft::eraftpb::{ConfChangeV2, Message};
use raft::prelude::EntryType;
use raft::{Changer, Raft, StateRole};

use crate::output::DropReason;
use crate::storage::GroupStorage;

type Replica = Raft<GroupStorage>;

pub fn leads(raft: &Replica) -> bool {
    raft.state == StateRole::Leader
}

/// A follower would forward the proposal, which could then take effect long after its client received an error.
pub fn refuse_proposal(raft: &Replica) -> Option<DropReason> {
    if !leads(raft) {
        Some(DropReason::NotLeader)
    } else if raft.lead_transferee.is_some() {
        Some(DropReason::Transferring)
    } else {
        None
    }
}

/// A follower would forward the read. A leader that has not yet committed an entry in its term would silently drop it
/// (thesis 6.4).
pub fn refuse_read(raft: &Replica) -> Option<DropReason> {
    if leads(raft) && raft.commit_to_current_term() {
        None
    } else {
        Some(DropReason::NotLeader)
    }
}

/// Whether the leader and the sender of `answer` form a quorum. In a joint configuration, they must be a majority of
/// both the old and the new voters.
pub fn one_confirms(raft: &Replica, answer: &Message) -> bool {
    let pair = [raft.id, answer.from].iter().copied().collect();
    leads(raft) && answer.term == raft.term && raft.prs().has_quorum(&pair)
}

/// If another change is pending, or this one does not fit the joint state, raft-rs would replace it with an empty entry
/// and report success. An invalid change would be detected only when each replica applies it.
pub fn refuse_change(raft: &Replica, change: &ConfChangeV2) -> Option<DropReason> {
    if let Some(reason) = refuse_proposal(raft) {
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
pub fn leads_or_campaigns_without_vote(raft: &Replica) -> bool {
    !raft.promotable() && raft.state != StateRole::Follower
}

/// Decodes a membership change. Returns `None` for malformed data, which every replica then ignores alike.
pub fn decode_change(kind: EntryType, data: &[u8]) -> Option<ConfChangeV2> {
    match kind {
        EntryType::EntryConfChangeV2 => ConfChangeV2::decode(data).ok(),
        // sherd proposes only ConfChangeV2.
        EntryType::EntryConfChange | EntryType::EntryNormal => None,
    }
}
