//! Compares a leader's messages with this replica's log, to detect that a member of the group has lost durable state,
//! as when its directory is restored from an old copy. Raft assumes that this never happens.
//!
//! A finding stops a replica or a node, so a message that was merely delayed or duplicated must not cause one.

use raft::eraftpb::{Entry, Message};
use raft::prelude::{EntryType, MessageType};
use raft::Raft;

use crate::storage::GroupStorage;

/// A doubtful probe counts once the leader has repeated it for this many election timeouts, which rules out a
/// delayed message. It does not rule out a deposed leader, which may take any time to step down.
const DOUBTFUL_ELECTION_TIMEOUTS: usize = 5;

pub enum Verdict<'a> {
    Consistent,
    /// The message must be dropped, but proves nothing yet.
    Doubtful,
    /// This replica has acknowledged the leader's entries up to this index, and no longer has them.
    Forgotten(u64),
    /// The leader's log lacks entries that this replica has committed.
    Diverged,
    /// The host must compare this entry with the committed one of the same index and term, which is on its disk.
    Compare(&'a Entry),
}

#[derive(Default)]
pub struct HistoryCheck {
    /// The term and the number of consecutive doubtful appends.
    doubtful: (u64, usize),
    /// The ticks that must pass before another doubtful append counts.
    pause_ticks: usize,
}

impl HistoryCheck {
    pub fn tick(&mut self) {
        self.pause_ticks = self.pause_ticks.saturating_sub(1);
    }

    /// The message must have passed `inbound::is_valid`.
    pub fn check<'a>(&mut self, raft: &Raft<GroupStorage>, m: &'a Message) -> Verdict<'a> {
        // raft-rs does not act on the contents of a message from an earlier term.
        if m.term < raft.term {
            return Verdict::Consistent;
        }
        match m.get_msg_type() {
            MessageType::MsgHeartbeat if has_forgotten(raft, m) => Verdict::Forgotten(m.commit),
            MessageType::MsgAppend => self.check_append(raft, m),
            MessageType::MsgSnapshot => {
                let snapshot = m.get_snapshot().get_metadata();
                match contradicts_committed(raft, snapshot.index, snapshot.term) {
                    true => Verdict::Diverged,
                    false => Verdict::Consistent,
                }
            }
            _ => Verdict::Consistent,
        }
    }

    fn check_append<'a>(&mut self, raft: &Raft<GroupStorage>, m: &'a Message) -> Verdict<'a> {
        let log = &raft.raft_log;
        let entries = m.entries.iter().take_while(|entry| entry.index <= log.committed);
        let mut positions = std::iter::once((m.index, m.log_term)).chain(entries.map(|e| (e.index, e.term)));
        if let Some((index, _)) = positions.find(|(index, term)| contradicts_committed(raft, *index, *term)) {
            // Two committed entries that contradict each other are proof. An uncommitted one may be that of a deposed
            // leader, because a replica can learn of a commit without learning its term, for example from a pre-vote.
            return if index <= m.commit || self.persists(raft, m) { Verdict::Diverged } else { Verdict::Doubtful };
        }
        // A forgotten vote can give one term two leaders, whose entries differ only in their data. The sign of that is
        // an append with the leader's first entry, although this replica has already committed entries of the term.
        let repeats_first_entry = m.log_term < m.term && log.match_term(log.committed, m.term);
        if !repeats_first_entry {
            self.doubtful = (0, 0);
            return Verdict::Consistent;
        }
        // Unless it has been deposed, the term's leader committed those entries, so its new messages have that index.
        if m.commit < log.committed && self.persists(raft, m) {
            return Verdict::Diverged;
        }
        let durable = log.committed.min(log.persisted);
        let has_commands = |entry: &Entry| entry.get_entry_type() == EntryType::EntryNormal && !entry.data.is_empty();
        let entry = m.entries.iter().rfind(|entry| entry.term == m.term && entry.index <= durable && has_commands(entry));
        entry.map_or(Verdict::Consistent, Verdict::Compare)
    }

    /// Counts a doubtful append, but at most one per heartbeat interval. A leader repeats an unanswered probe after
    /// every ReadIndex round too, so a link that has stalled can deliver any number of old copies at once.
    fn persists(&mut self, raft: &Raft<GroupStorage>, m: &Message) -> bool {
        if self.pause_ticks > 0 || may_be_deposed(raft, m) {
            return false;
        }
        self.pause_ticks = raft.heartbeat_timeout();
        let (term, count) = self.doubtful;
        self.doubtful = (m.term, if term == m.term { count + 1 } else { 1 });
        self.doubtful.1 * raft.heartbeat_timeout() > DOUBTFUL_ELECTION_TIMEOUTS * raft.election_timeout()
    }
}

/// Whether a later term can have a leader although neither the sender nor this replica has reached that term. That is
/// impossible if the two are a quorum. The configuration is current only once all committed entries are applied.
fn may_be_deposed(raft: &Raft<GroupStorage>, m: &Message) -> bool {
    let pair = [raft.id, m.from].iter().copied().collect();
    raft.raft_log.applied < raft.raft_log.committed || !raft.prs().has_quorum(&pair)
}

/// A heartbeat's commit index is committed, and is at most what this replica has acknowledged to this leader in this
/// term. The entries and the term were durable before that acknowledgement, and no later leader replaces them.
fn has_forgotten(raft: &Raft<GroupStorage>, heartbeat: &Message) -> bool {
    heartbeat.commit > raft.raft_log.last_index() || (heartbeat.commit > 0 && heartbeat.term > raft.term)
}

/// Whether no log can have both an entry of this index and term, and this replica's committed entries.
fn contradicts_committed(raft: &Raft<GroupStorage>, index: u64, term: u64) -> bool {
    let log = &raft.raft_log;
    // The terms are known from the index before the first retained entry on.
    let nearest = index.max(log.first_index() - 1).min(log.committed);
    log.term(nearest).map_or(false, |own| (index <= nearest && term > own) || (index >= nearest && term < own))
}
