//! This node's replica of one Raft group. It wraps raft-rs' RawNode, checks preconditions, and tracks which Readies are
//! durable.
//!
//! A Ready is raft-rs' unit of output: state and entries to persist, messages to send, and committed entries. Readies
//! are numbered. The host persists them asynchronously and reports each completion with `persisted`.

use std::collections::VecDeque;

use raft::eraftpb::{ConfChangeV2, Entry, Message, SnapshotMetadata};
use raft::prelude::{EntryType, MessageType};
use raft::{RawNode, Ready, SnapshotStatus, StateRole};

use crate::config::{raft_config, Settings};
use crate::guards;
use crate::history::{HistoryCheck, Verdict};
use crate::host;
use crate::inbound;
use crate::output::{DropReason, Events, Finding, ReadyParts};
use crate::payloads::payload_length;
use crate::storage::{GroupStart, GroupStorage};

/// A leader keeps applied entries in memory for lagging followers only while its entries total at most this many bytes.
const LAG_BYTES_MAX: usize = 1 << 20;

/// Whether the message is a heartbeat of a ReadIndex round.
fn is_read_request(message: &Message) -> bool {
    message.msg_type == MessageType::MsgHeartbeat as i32 && !message.context.is_empty()
}

/// Whether the message is the response to a heartbeat of a ReadIndex round.
fn is_read_response(message: &Message) -> bool {
    message.msg_type == MessageType::MsgHeartbeatResponse as i32 && !message.context.is_empty()
}

/// Says whether the message of a `step` passed the validation in `inbound.rs`. The node counts malformed messages.
pub enum StepResult {
    Valid,
    Malformed,
}

pub struct Group {
    pub id: u32,
    pub raw_node: RawNode<GroupStorage>,
    /// The role, leader and term that were last reported to the host.
    reported_role: (StateRole, u64, u64),
    /// The contexts (ids) of the ReadIndex rounds in flight. All of them started in `pending_reads_term`.
    pending_reads: VecDeque<u64>,
    pending_reads_term: u64,
    /// The only follower to which ReadIndex rounds are sent, or 0 if they go to all followers. If one follower is
    /// enough for a quorum with the leader, this is the first one that has replied to a round since the last tick.
    read_follower: u64,
    /// The members that were active at this leader's last quorum check, and the term of that check.
    active_at_check: Vec<u64>,
    check_term: u64,
    /// The payload bytes that this leader has proposed in its term and not yet committed.
    uncommitted_bytes: usize,
    uncommitted_bytes_max: usize,
    /// The last index of the log when this replica became leader. Only later entries count toward `uncommitted_bytes`.
    last_index_at_election: u64,
    /// The number of the last Ready that was taken from raft-rs.
    last_ready: u64,
    /// The number of the last Ready that was submitted to the host to persist.
    last_submitted_ready: u64,
    /// The number of the last Ready that the host has persisted.
    last_durable_ready: u64,
    /// The term and vote that were last submitted to the host to persist.
    submitted_term_and_vote: (u64, u64),
    /// The number of the last Ready that changed the term or the vote.
    last_vote_ready: u64,
    /// The number of the last Ready that changed the log, with entries or a snapshot.
    last_log_ready: u64,
    /// The snapshots that are not yet durable, as (Ready number, snapshot index).
    installing_snapshots: VecDeque<(u64, u64)>,
    /// The peers for which the host is reading older entries from the disk.
    pub fetching: Vec<u64>,
    /// `Some` in vote-only mode. Like a witness, the replica then votes and stores entries but never campaigns, because
    /// it has no state machine to serve requests from. The value matters only to a leader: it is the number of ticks
    /// that are left for a leadership transfer before the leader steps down.
    vote_only: Option<usize>,
    history: HistoryCheck,
    /// Whether the group is in `Node::touched`, the list of groups to check for a Ready.
    pub touched: bool,
}

impl Group {
    pub fn open(
        id: u32,
        replica: u64,
        start: GroupStart,
        settings: &Settings,
        storage: impl FnOnce(GroupStart) -> GroupStorage,
    ) -> Self {
        // raft-rs delivers the entries after the applied index of its configuration. The true applied index may be lower.
        let (config, applied) = (raft_config(settings, replica, start.delivered()), start.applied);
        let mut raw_node =
            RawNode::new(&config, storage(start), &host::logger(id)).expect("a group starts from a valid state");
        raw_node.raft.raft_log.applied = applied;
        // The initial role is not reported, because the host knows the state from which it opened the group.
        let reported_role = (raw_node.raft.state, raw_node.raft.leader_id, raw_node.raft.term);
        let submitted_term_and_vote = (raw_node.raft.term, raw_node.raft.vote);
        Group {
            id,
            raw_node,
            reported_role,
            pending_reads: VecDeque::new(),
            pending_reads_term: 0,
            read_follower: 0,
            active_at_check: Vec::new(),
            check_term: 0,
            uncommitted_bytes: 0,
            uncommitted_bytes_max: settings.uncommitted_bytes_max as usize,
            last_index_at_election: 0,
            last_ready: 0,
            last_submitted_ready: 0,
            last_durable_ready: 0,
            submitted_term_and_vote,
            last_vote_ready: 0,
            last_log_ready: 0,
            installing_snapshots: VecDeque::new(),
            fetching: Vec::new(),
            vote_only: None,
            history: HistoryCheck::default(),
            touched: false,
        }
    }

    // --- time and elections

    pub fn tick(&mut self) {
        self.history.tick();
        let raft = &self.raw_node.raft;
        let is_leader = guards::is_leader(raft);
        let election_due = !is_leader && raft.election_elapsed + 1 >= raft.randomized_election_timeout();
        match self.vote_only {
            // A follower refuses to vote while it knows a leader. Campaigning normally makes it forget the leader, so a
            // replica that never campaigns must do that here.
            Some(_) if election_due => return self.become_follower(),
            Some(0) if is_leader => return self.become_follower(),
            Some(ticks_left) if is_leader => self.vote_only = Some(ticks_left - 1),
            _ => {}
        }
        if election_due && !self.may_campaign() {
            return;
        }
        // `read_follower` may have become slow or unreachable, so the next ReadIndex round goes to all followers and
        // finds the fastest one. raft-rs' next heartbeats also repeat the pending round to all of them.
        self.read_follower = 0;
        let raft = &self.raw_node.raft;
        if is_leader && raft.election_elapsed + 1 >= raft.election_timeout() {
            self.check_term = raft.term;
            self.active_at_check.clear();
            self.active_at_check.extend(raft.prs().iter().filter(|(_, pr)| pr.recent_active).map(|(peer, _)| *peer));
        }
        self.raw_node.tick();
    }

    /// A quorum check marks all followers as inactive until they reply again. A periodic reader could always look at
    /// that moment, so the check's result still counts for half a period.
    pub fn was_just_active(&self, peer: u64) -> bool {
        let raft = &self.raw_node.raft;
        let is_recent = self.check_term == raft.term && raft.election_elapsed < raft.election_timeout() / 2;
        is_recent && self.active_at_check.contains(&peer)
    }

    /// Enters vote-only mode with `Some(ticks)`, and leaves it with `None`. A leader steps down after that many ticks.
    pub fn set_vote_only(&mut self, step_down_ticks: Option<usize>) {
        self.vote_only = step_down_ticks;
        let is_candidate = matches!(self.raw_node.raft.state, StateRole::Candidate | StateRole::PreCandidate);
        if step_down_ticks.is_some() && is_candidate {
            self.become_follower();
        }
    }

    /// Becomes a follower in the current term, with no known leader.
    fn become_follower(&mut self) {
        let term = self.raw_node.raft.term;
        self.raw_node.raft.become_follower(term, 0);
    }

    pub fn campaign(&mut self) {
        if self.raw_node.raft.promotable() && !guards::is_leader(&self.raw_node.raft) && self.may_campaign() {
            // This fails only for local reasons, which raft-rs has already logged.
            let _ = self.raw_node.campaign();
        }
    }

    /// A replica may campaign only while its whole log is durable. raft-rs asserts that a new leader's log is durable,
    /// and assumes that a candidate requests votes only once it is. raft-rs also cannot read a log that a snapshot has
    /// just replaced.
    fn may_campaign(&self) -> bool {
        let log = &self.raw_node.raft.raft_log;
        let log_durable = self.last_durable_ready >= self.last_log_ready
            && log.persisted == log.last_index()
            && log.unstable.snapshot.is_none();
        self.vote_only.is_none() && log_durable
    }

    pub fn forget_leader(&mut self) {
        let raft = &self.raw_node.raft;
        if raft.state == StateRole::Follower && raft.leader_id != 0 {
            self.become_follower();
        }
    }

    pub fn transfer_leader(&mut self, to: u64) {
        if guards::is_leader(&self.raw_node.raft) {
            self.raw_node.transfer_leader(to);
        }
    }

    // --- proposals and reads

    pub fn propose(&mut self, proposal_id: u64, entry: Entry, events: &mut Events) {
        let drop_reason = guards::reason_to_drop_proposal(&self.raw_node.raft);
        self.propose_or_drop(drop_reason, proposal_id, EntryType::EntryNormal, entry, events);
    }

    pub fn propose_conf_change(&mut self, proposal_id: u64, entry: Entry, events: &mut Events) {
        let drop_reason = match guards::decode_conf_change(EntryType::EntryConfChangeV2, &entry.data) {
            Some(change) => guards::reason_to_drop_conf_change(&self.raw_node.raft, &change),
            None => Some(DropReason::InvalidChange),
        };
        self.propose_or_drop(drop_reason, proposal_id, EntryType::EntryConfChangeV2, entry, events);
    }

    /// Appends the entry unless there is a `drop_reason`, and reports the outcome to the host.
    fn propose_or_drop(
        &mut self,
        drop_reason: Option<DropReason>,
        proposal_id: u64,
        kind: EntryType,
        entry: Entry,
        events: &mut Events,
    ) {
        let drop_reason = drop_reason.or_else(|| match self.try_append(kind, entry) {
            true => None,
            false => Some(DropReason::Full),
        });
        match drop_reason {
            Some(reason) => events.dropped(self.id, proposal_id, reason),
            None => {
                events.proposed(self.id, proposal_id, self.raw_node.raft.term, self.raw_node.raft.raft_log.last_index())
            }
        }
    }

    /// Returns false if the entry would exceed the limit on uncommitted bytes, or if raft-rs drops it.
    fn try_append(&mut self, kind: EntryType, mut entry: Entry) -> bool {
        let bytes = payload_length(&entry);
        // If nothing is uncommitted, an entry of any size is accepted.
        if self.uncommitted_bytes > 0 && bytes > 0 && self.uncommitted_bytes + bytes > self.uncommitted_bytes_max {
            return false;
        }
        let mut message = Message { from: self.raw_node.raft.id, ..Message::default() };
        message.set_msg_type(MessageType::MsgPropose);
        entry.set_entry_type(kind);
        message.entries.push(entry);
        if self.raw_node.raft.step(message).is_err() {
            return false;
        }
        let last = self.raw_node.raft.raft_log.unstable_entries().last().expect("the entry that was just proposed");
        assert_eq!(last.entry_type, kind as i32, "raft-rs does not replace an entry that passed the guards");
        self.uncommitted_bytes += bytes;
        true
    }

    pub fn read_index(&mut self, context: u64, events: &mut Events) {
        if let Some(reason) = guards::reason_to_drop_read(&self.raw_node.raft) {
            events.read_dropped(self.id, context, reason);
            return;
        }
        self.pending_reads.push_back(context);
        self.pending_reads_term = self.raw_node.raft.term;
        self.raw_node.read_index(context.to_le_bytes().to_vec());
    }

    // --- messages

    pub fn step(&mut self, message: Message, events: &mut Events) -> StepResult {
        if !inbound::is_valid(&self.raw_node.raft, &message) {
            return StepResult::Malformed;
        }
        if !self.agrees_with_history(&message, events) {
            return StepResult::Valid;
        }
        let is_timeout_now = message.msg_type == MessageType::MsgTimeoutNow as i32;
        let is_vote_response = message.msg_type == MessageType::MsgRequestVoteResponse as i32;
        if (is_timeout_now || is_vote_response) && !self.may_campaign() {
            // Either message could make this replica the leader, so it is ignored. That does not hinder a normal
            // election: a replica requests votes, and a leader sends it MsgTimeoutNow, only once its log is durable.
            return StepResult::Valid;
        }
        if self.read_follower == 0
            && is_read_response(&message)
            && guards::forms_quorum_with_sender(&self.raw_node.raft, &message)
        {
            self.read_follower = message.from;
        }
        // raft-rs returns an error for a message from a replica that is not a member, which is normal after a
        // membership change.
        let _ = self.raw_node.step(message);
        StepResult::Valid
    }

    /// Reports what `history.rs` finds. Returns false if raft-rs must not see the message.
    fn agrees_with_history(&mut self, message: &Message, events: &mut Events) -> bool {
        let raft = &self.raw_node.raft;
        let verdict = self.history.check(raft, message);
        match verdict {
            Verdict::Consistent | Verdict::Doubtful => {}
            Verdict::Forgotten(index) => events.log_finding(self.id, Finding::Forgotten, message, index, &[]),
            Verdict::Diverged => events.log_finding(self.id, Finding::Diverged, message, raft.raft_log.committed, &[]),
            Verdict::Compare(entry) => {
                let entries = std::slice::from_ref(entry);
                events.log_finding(self.id, Finding::Compare, message, raft.raft_log.committed, entries)
            }
        }
        matches!(verdict, Verdict::Consistent | Verdict::Compare(_))
    }

    pub fn report_unreachable(&mut self, peer: u64) {
        self.raw_node.report_unreachable(peer);
        if self.read_follower == peer {
            self.read_follower = 0;
            self.raw_node.ping();
        }
    }

    pub fn report_snapshot(&mut self, peer: u64, arrived: bool) {
        let status = if arrived { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raw_node.report_snapshot(peer, status);
    }

    // --- persistence and apply

    /// The host has persisted all Readies up to this number.
    pub fn persisted(&mut self, number: u64) {
        assert!(
            self.last_durable_ready < number && number <= self.last_submitted_ready,
            "Readies become durable once and in order"
        );
        self.last_durable_ready = number;
        // Readies with nothing to persist are never submitted to the host. Once the last submitted Ready is durable,
        // all later ones therefore count as durable too.
        let up_to = if number == self.last_submitted_ready { self.last_ready } else { number };
        self.raw_node.on_persist_ready(up_to);
        while self.installing_snapshots.front().map_or(false, |(ready, _)| *ready <= number) {
            let (_, index) = self.installing_snapshots.pop_front().expect("not empty");
            // Installing the snapshot has brought the state machine to this index.
            self.applied(index);
        }
    }

    pub fn applied(&mut self, index: u64) {
        let log = &self.raw_node.raft.raft_log;
        if index <= log.applied {
            return;
        }
        assert!(index <= log.committed.min(log.persisted), "only what is committed and durable is applied");
        let last = log.last_index();
        self.raw_node.advance_apply_to(index);
        if self.raw_node.raft.raft_log.last_index() > last {
            // raft-rs has just proposed leaving a joint configuration. It does so when the change that entered it is
            // applied, and again when a new leader's first entry is applied. Send the entry now, because raft-rs would
            // wait for the next heartbeat.
            self.raw_node.raft.bcast_append();
        }
    }

    pub fn apply_conf_change(&mut self, index: u64, kind: EntryType, data: &[u8], events: &mut Events) {
        assert!(
            index > self.raw_node.raft.raft_log.applied,
            "a membership change is applied before the applied index reaches it"
        );
        let change: Option<ConfChangeV2> = guards::decode_conf_change(kind, data);
        let applied = change.map_or(false, |change| self.raw_node.apply_conf_change(&change).is_ok());
        if !applied {
            host::log(
                host::LOG_ERROR,
                &format!("group {}: the membership change in entry {} is invalid and is ignored", self.id, index),
            );
        }
        if guards::must_step_down(&self.raw_node.raft) {
            self.become_follower();
        }
        self.read_follower = 0;
        events.conf_state(self.id, &self.raw_node.raft.prs().conf().to_conf_state());
    }

    pub fn truncated(&mut self, index: u64) {
        assert!(index <= self.raw_node.raft.raft_log.applied, "only applied entries are truncated");
        self.raw_node.mut_store().truncate(index);
    }

    /// Frees the entries up to `index`, which the host has received as committed, although it has not applied them.
    pub fn release(&mut self, index: u64) {
        assert!(index <= self.raw_node.raft.raft_log.committed, "only committed entries are released");
        self.raw_node.mut_store().free_up_to(index);
    }

    /// Frees applied entries. Unless `all` is set, a leader keeps those that it still has to send to slightly lagging
    /// followers.
    pub fn free_applied_entries(&mut self, all: bool) {
        let raft = &self.raw_node.raft;
        let store = self.raw_node.store();
        let mut up_to = raft.raft_log.applied;
        if !all && guards::is_leader(raft) && store.bytes() <= LAG_BYTES_MAX {
            let first_in_memory = store.first_in_memory();
            // A follower that lags further needs entries from the disk in any case.
            let next_indexes = raft.prs().iter().map(|(_, peer)| peer.next_idx).filter(|next| *next >= first_in_memory);
            up_to = next_indexes.map(|next| next - 1).fold(up_to, u64::min);
        }
        self.raw_node.mut_store().free_up_to(up_to);
    }

    // --- output

    /// Reports a change of role, leader or term. It runs after each command, so that the host learns of the change
    /// before any event that results from it.
    pub fn report_role(&mut self, events: &mut Events) {
        let raft = &self.raw_node.raft;
        let current = (raft.state, raft.leader_id, raft.term);
        if current == self.reported_role {
            return;
        }
        self.reported_role = current;
        self.read_follower = 0;
        if raft.state == StateRole::Leader {
            self.uncommitted_bytes = 0;
            self.last_index_at_election = raft.raft_log.last_index();
        }
        let role = match raft.state {
            StateRole::Follower => 0,
            StateRole::Candidate => 1,
            StateRole::Leader => 2,
            StateRole::PreCandidate => 3,
        };
        events.role(self.id, role, raft.leader_id, raft.term);
        if !guards::is_leader(&self.raw_node.raft) || self.pending_reads_term != self.raw_node.raft.term {
            // raft-rs drops pending ReadIndex rounds silently, so they are reported here.
            for context in self.pending_reads.drain(..) {
                events.read_dropped(self.id, context, DropReason::NotLeader);
            }
            self.fetching.clear();
            self.raw_node.mut_store().discard_pending_snapshots();
        }
    }

    /// Takes one Ready, if there is one, and emits its events. Returns whether another Ready is waiting.
    pub fn take_ready(&mut self, events: &mut Events) -> bool {
        if !self.raw_node.has_ready() {
            return false;
        }
        let mut ready = self.raw_node.ready();
        self.last_ready = ready.number();
        let snapshot = self.copy_to_storage(&ready);
        if let Some(state) = ready.hs() {
            if (state.term, state.vote) != self.submitted_term_and_vote {
                self.submitted_term_and_vote = (state.term, state.vote);
                self.last_vote_ready = self.last_ready;
            }
        }
        let committed = ready.take_committed_entries();
        let read_states = ready.take_read_states();
        let after_persist = self.emit_messages(&mut ready, events);

        if ready.hs().is_some() || !ready.entries().is_empty() || snapshot.is_some() || !after_persist.is_empty() {
            self.last_submitted_ready = self.last_ready;
            let parts = ReadyParts {
                number: self.last_ready,
                hard_state: ready.hs(),
                snapshot: snapshot.as_ref(),
                must_sync: ready.must_sync(),
                entries: ready.entries(),
                messages_after_persist: &after_persist,
            };
            events.ready(self.id, &parts);
        }
        self.raw_node.advance_append_async(ready);
        // If no write is in flight, this Ready had nothing to persist.
        if self.last_submitted_ready == self.last_durable_ready {
            self.raw_node.on_persist_ready(self.last_ready);
        }

        if !committed.is_empty() {
            let own_entries = committed.iter().filter(|entry| entry.index > self.last_index_at_election);
            self.uncommitted_bytes = self.uncommitted_bytes.saturating_sub(own_entries.map(payload_length).sum());
            events.committed(self.id, &committed);
        }
        for read in read_states {
            let context = u64::from_le_bytes(read.request_ctx.try_into().expect("a ReadIndex context has 8 bytes"));
            if let Some(at) = self.pending_reads.iter().position(|waiting| *waiting == context) {
                self.pending_reads.remove(at);
                events.read_ready(self.id, context, read.index);
            }
        }
        self.raw_node.has_ready()
    }

    /// Copies the Ready's entries and snapshot into the storage, and returns the snapshot's metadata. raft-rs expects
    /// to read them there immediately, even before they are durable.
    fn copy_to_storage(&mut self, ready: &Ready) -> Option<SnapshotMetadata> {
        let snapshot = match ready.snapshot().is_empty() {
            true => None,
            false => Some(ready.snapshot().get_metadata().clone()),
        };
        if let Some(metadata) = &snapshot {
            self.raw_node.mut_store().reset(metadata);
            self.installing_snapshots.push_back((self.last_ready, metadata.index));
        }
        self.raw_node.mut_store().append(ready.entries());
        if snapshot.is_some() || !ready.entries().is_empty() {
            self.last_log_ready = self.last_ready;
        }
        snapshot
    }

    /// Emits the messages that may be sent immediately, and returns those that must wait until this Ready is durable
    /// (thesis 10.2.1).
    fn emit_messages(&mut self, ready: &mut Ready, events: &mut Events) -> Vec<Message> {
        let is_leader = guards::is_leader(&self.raw_node.raft);
        let messages = if is_leader { ready.take_messages() } else { ready.take_persisted_messages() };
        // No message is sent before the term and vote are durable. Otherwise this replica could reuse the term after a
        // crash.
        let vote_durable = self.last_durable_ready >= self.last_vote_ready;
        let mut after_persist = Vec::new();
        for message in messages {
            let kind = message.get_msg_type();
            if self.read_follower != 0 && self.read_follower != message.to && is_read_request(&message) {
                continue;
            }
            let send_now = match is_leader {
                // A leader has these responses only from before its election. They acknowledge a write that may not be
                // durable yet.
                true => !matches!(kind, MessageType::MsgAppendResponse | MessageType::MsgRequestVoteResponse),
                // A heartbeat response depends on the term but not on the log. Sending it immediately keeps a slow disk
                // from causing an election.
                false => kind == MessageType::MsgHeartbeatResponse,
            };
            if send_now && vote_durable {
                events.message(self.id, &message);
            } else {
                after_persist.push(message);
            }
        }
        after_persist
    }
}
