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
use crate::host;
use crate::inbound;
use crate::kept::data_length;
use crate::output::{DropReason, Events, ReadyParts};
use crate::storage::{GroupStorage, Start};

/// A leader keeps applied entries in memory for lagging followers only while its entries total at most this many bytes.
const LAG_BYTES_MAX: usize = 1 << 20;

/// Whether the message is a heartbeat of a ReadIndex round.
fn asks_for_read(message: &Message) -> bool {
    message.msg_type == MessageType::MsgHeartbeat as i32 && !message.context.is_empty()
}

/// Whether the message is the response to a heartbeat of a ReadIndex round.
fn answers_read(message: &Message) -> bool {
    message.msg_type == MessageType::MsgHeartbeatResponse as i32 && !message.context.is_empty()
}

/// The outcome of `step`. The node counts malformed messages.
pub enum Stepped {
    Taken,
    Malformed,
}

pub struct Group {
    pub id: u32,
    pub node: RawNode<GroupStorage>,
    /// The role, leader and term that were last reported to the host.
    reported: (StateRole, u64, u64),
    /// The contexts (ids) of the ReadIndex rounds in flight. All of them started in `reads_term`.
    reads: VecDeque<u64>,
    reads_term: u64,
    /// The only follower to which ReadIndex rounds are sent, or 0 if they go to all. It is the first one that has
    /// replied to a round since the last tick and that forms a quorum with the leader.
    confirms: u64,
    /// The payload bytes that this leader has proposed in its term and not yet committed.
    uncommitted_bytes: usize,
    uncommitted_bytes_max: usize,
    /// The last index of the log when this replica became leader. Only later entries count toward `uncommitted_bytes`.
    led_after: u64,
    /// The number of the last Ready that was taken from raft-rs.
    taken: u64,
    /// The number of the last Ready that was passed to the host to persist.
    handed_out: u64,
    /// The number of the last Ready that the host has persisted.
    durable: u64,
    /// The term and vote that were last passed to the host to persist.
    voted: (u64, u64),
    /// The number of the last Ready that changed the term or the vote.
    vote_changed: u64,
    /// The number of the last Ready with entries or a snapshot.
    log_changed: u64,
    /// The snapshots that are not yet durable, as (Ready number, snapshot index).
    installing: VecDeque<(u64, u64)>,
    /// Peers for which older entries are being fetched.
    pub fetching: Vec<u64>,
    /// `Some` in vote-only mode: the replica votes and stores entries, but never campaigns, because it has no state
    /// machine to serve requests from. If it is the leader, the value is the number of ticks left for a leadership
    /// transfer before it steps down.
    abstains: Option<usize>,
    /// Whether the group is in `Node::touched`, the list of groups to check for a Ready.
    pub touched: bool,
}

impl Group {
    pub fn open(
        id: u32,
        replica: u64,
        start: Start,
        settings: &Settings,
        storage: impl FnOnce(Start) -> GroupStorage,
    ) -> Self {
        let config = raft_config(settings, replica, start.applied);
        let node = RawNode::new(&config, storage(start), &host::logger(id)).expect("a group starts from a valid state");
        // The initial role is not reported, because the host knows the state from which it opened the group.
        let reported = (node.raft.state, node.raft.leader_id, node.raft.term);
        let voted = (node.raft.term, node.raft.vote);
        Group {
            id,
            node,
            reported,
            reads: VecDeque::new(),
            reads_term: 0,
            confirms: 0,
            uncommitted_bytes: 0,
            uncommitted_bytes_max: settings.uncommitted_bytes_max as usize,
            led_after: 0,
            taken: 0,
            handed_out: 0,
            durable: 0,
            voted,
            vote_changed: 0,
            log_changed: 0,
            installing: VecDeque::new(),
            fetching: Vec::new(),
            abstains: None,
            touched: false,
        }
    }

    // --- time and elections

    pub fn tick(&mut self) {
        let raft = &self.node.raft;
        let leads = guards::leads(raft);
        let election_due = !leads && raft.election_elapsed + 1 >= raft.randomized_election_timeout();
        match self.abstains {
            // A follower refuses to vote while it knows a leader. Campaigning normally makes it forget the leader, so a
            // replica that never campaigns must do that here.
            Some(_) if election_due => return self.become_follower(),
            Some(0) if leads => return self.become_follower(),
            Some(left) if leads => self.abstains = Some(left - 1),
            _ => {}
        }
        if election_due && !self.may_campaign() {
            return;
        }
        // The follower in `confirms` may have become slow or unreachable. The next ReadIndex round goes to all
        // followers and finds the fastest one. raft-rs' next heartbeats also repeat the pending round to all of them.
        self.confirms = 0;
        self.node.tick();
    }

    /// Enters vote-only mode with `Some(ticks)`, and leaves it with `None`. A leader steps down after that many ticks.
    pub fn abstain(&mut self, leads_for: Option<usize>) {
        self.abstains = leads_for;
        let stands = matches!(self.node.raft.state, StateRole::Candidate | StateRole::PreCandidate);
        if leads_for.is_some() && stands {
            self.become_follower();
        }
    }

    /// Becomes a follower in the current term, with no known leader.
    fn become_follower(&mut self) {
        let term = self.node.raft.term;
        self.node.raft.become_follower(term, 0);
    }

    pub fn campaign(&mut self) {
        if self.node.raft.promotable() && !guards::leads(&self.node.raft) && self.may_campaign() {
            // This fails only for local reasons, which raft-rs has already logged.
            let _ = self.node.campaign();
        }
    }

    /// A replica may campaign only while its whole log is durable. raft-rs asserts that a new leader's log is durable,
    /// and assumes that votes are requested only after that. It also cannot read a log that a snapshot has just
    /// replaced.
    fn may_campaign(&self) -> bool {
        let log = &self.node.raft.raft_log;
        let log_durable = self.durable >= self.log_changed && log.persisted == log.last_index() && log.unstable.snapshot.is_none();
        self.abstains.is_none() && log_durable
    }

    pub fn forget_leader(&mut self) {
        let raft = &self.node.raft;
        if raft.state == StateRole::Follower && raft.leader_id != 0 {
            self.become_follower();
        }
    }

    pub fn transfer_leader(&mut self, to: u64) {
        if guards::leads(&self.node.raft) {
            self.node.transfer_leader(to);
        }
    }

    // --- proposals and reads

    pub fn propose(&mut self, ticket: u64, entry: Entry, events: &mut Events) {
        let refused = guards::refuse_proposal(&self.node.raft);
        self.propose_unless(refused, ticket, EntryType::EntryNormal, entry, events);
    }

    pub fn propose_change(&mut self, ticket: u64, entry: Entry, events: &mut Events) {
        let refused = match guards::decode_change(EntryType::EntryConfChangeV2, &entry.data) {
            Some(change) => guards::refuse_change(&self.node.raft, &change),
            None => Some(DropReason::InvalidChange),
        };
        self.propose_unless(refused, ticket, EntryType::EntryConfChangeV2, entry, events);
    }

    fn propose_unless(
        &mut self,
        refused: Option<DropReason>,
        ticket: u64,
        kind: EntryType,
        entry: Entry,
        events: &mut Events,
    ) {
        let refused = refused.or_else(|| match self.propose_entry(kind, entry) {
            true => None,
            false => Some(DropReason::Full),
        });
        match refused {
            Some(reason) => events.dropped(self.id, ticket, reason),
            None => events.proposed(self.id, ticket, self.node.raft.term, self.node.raft.raft_log.last_index()),
        }
    }

    /// Returns false if the entry would exceed the limit on uncommitted bytes, or if raft-rs drops it.
    fn propose_entry(&mut self, kind: EntryType, mut entry: Entry) -> bool {
        let bytes = data_length(&entry);
        // If nothing is uncommitted, an entry of any size is accepted.
        if self.uncommitted_bytes > 0 && bytes > 0 && self.uncommitted_bytes + bytes > self.uncommitted_bytes_max {
            return false;
        }
        let mut message = Message { from: self.node.raft.id, ..Message::default() };
        message.set_msg_type(MessageType::MsgPropose);
        entry.set_entry_type(kind);
        message.entries.push(entry);
        if self.node.raft.step(message).is_err() {
            return false;
        }
        let last = self.node.raft.raft_log.unstable_entries().last().expect("the entry that was just proposed");
        assert_eq!(last.entry_type, kind as i32, "raft-rs keeps what the guards let through");
        self.uncommitted_bytes += bytes;
        true
    }

    pub fn read_index(&mut self, context: u64, events: &mut Events) {
        if let Some(reason) = guards::refuse_read(&self.node.raft) {
            events.read_dropped(self.id, context, reason);
            return;
        }
        self.reads.push_back(context);
        self.reads_term = self.node.raft.term;
        self.node.read_index(context.to_le_bytes().to_vec());
    }

    // --- messages

    pub fn step(&mut self, message: Message) -> Stepped {
        if !inbound::acceptable(&self.node.raft, &message) {
            return Stepped::Malformed;
        }
        let forces_election = message.msg_type == MessageType::MsgTimeoutNow as i32;
        let may_elect = message.msg_type == MessageType::MsgRequestVoteResponse as i32;
        if (forces_election || may_elect) && !self.may_campaign() {
            // Dropping these is harmless, because a replica requests votes, and is told to take over, only once its log
            // is durable.
            return Stepped::Taken;
        }
        if self.confirms == 0 && answers_read(&message) && guards::one_confirms(&self.node.raft, &message) {
            self.confirms = message.from;
        }
        // raft-rs returns an error for a message from a replica that is not a member, which is normal after a
        // membership change.
        let _ = self.node.step(message);
        Stepped::Taken
    }

    pub fn report_unreachable(&mut self, peer: u64) {
        self.node.report_unreachable(peer);
        if self.confirms == peer {
            self.confirms = 0;
            self.node.ping();
        }
    }

    pub fn report_snapshot(&mut self, peer: u64, arrived: bool) {
        let status = if arrived { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.node.report_snapshot(peer, status);
    }

    // --- persistence and apply

    /// The host has persisted all Readies up to this number.
    pub fn persisted(&mut self, number: u64) {
        assert!(self.durable < number && number <= self.handed_out, "Readies become durable once and in order");
        self.durable = number;
        // Readies with nothing to persist are never passed to the host. Once the last one that was passed is durable,
        // all later ones count as durable too.
        let up_to = if number == self.handed_out { self.taken } else { number };
        self.node.on_persist_ready(up_to);
        while self.installing.front().map_or(false, |(ready, _)| *ready <= number) {
            let (_, index) = self.installing.pop_front().expect("not empty");
            // Installing the snapshot has brought the state machine to this index.
            self.applied(index);
        }
    }

    pub fn applied(&mut self, index: u64) {
        let log = &self.node.raft.raft_log;
        if index <= log.applied {
            return;
        }
        assert!(index <= log.committed.min(log.persisted), "only what is committed and durable is applied");
        let last = log.last_index();
        self.node.advance_apply_to(index);
        if self.node.raft.raft_log.last_index() > last {
            // raft-rs has just proposed leaving a joint configuration. It does so when the change that entered it is
            // applied, and again when a new leader's first entry is applied. Send the entry now, because raft-rs would
            // wait for the next heartbeat.
            self.node.raft.bcast_append();
        }
    }

    pub fn apply_change(&mut self, index: u64, kind: EntryType, data: &[u8], events: &mut Events) {
        assert!(index > self.node.raft.raft_log.applied, "a membership change is applied before its index is");
        let change: Option<ConfChangeV2> = guards::decode_change(kind, data);
        let applied = change.map_or(false, |change| self.node.apply_conf_change(&change).is_ok());
        if !applied {
            host::log(
                host::LOG_ERROR,
                &format!("group {}: membership entry {} does not fit and changes nothing", self.id, index),
            );
        }
        if guards::leads_or_campaigns_without_vote(&self.node.raft) {
            self.become_follower();
        }
        self.confirms = 0;
        events.conf_state(self.id, &self.node.raft.prs().conf().to_conf_state());
    }

    pub fn truncated(&mut self, index: u64) {
        assert!(index <= self.node.raft.raft_log.applied, "the log keeps what is not applied");
        self.node.mut_store().truncate(index);
    }

    /// Frees applied entries. Unless `all` is set, a leader keeps those that it still has to send to slightly lagging
    /// followers.
    pub fn release(&mut self, all: bool) {
        let raft = &self.node.raft;
        let store = self.node.store();
        let mut up_to = raft.raft_log.applied;
        if !all && guards::leads(raft) && store.bytes() <= LAG_BYTES_MAX {
            let memory_first = store.memory_first();
            // A follower that lags further needs entries from the disk in any case.
            let close = raft.prs().iter().map(|(_, peer)| peer.next_idx).filter(|next| *next >= memory_first);
            up_to = close.map(|next| next - 1).fold(up_to, u64::min);
        }
        self.node.mut_store().release(up_to);
    }

    // --- output

    /// Reports a change of role, leader or term. It runs after each command, so that the host learns of the change
    /// before any event that results from it.
    pub fn report_role(&mut self, events: &mut Events) {
        let raft = &self.node.raft;
        let now = (raft.state, raft.leader_id, raft.term);
        if now == self.reported {
            return;
        }
        self.reported = now;
        self.confirms = 0;
        if raft.state == StateRole::Leader {
            self.uncommitted_bytes = 0;
            self.led_after = raft.raft_log.last_index();
        }
        let role = match raft.state {
            StateRole::Follower => 0,
            StateRole::Candidate => 1,
            StateRole::Leader => 2,
            StateRole::PreCandidate => 3,
        };
        events.role(self.id, role, raft.leader_id, raft.term);
        if !guards::leads(&self.node.raft) || self.reads_term != self.node.raft.term {
            // raft-rs drops pending ReadIndex rounds silently.
            for context in self.reads.drain(..) {
                events.read_dropped(self.id, context, DropReason::NotLeader);
            }
            self.fetching.clear();
            self.node.mut_store().forget_offers();
        }
    }

    /// Takes one Ready, if there is one, and emits its events. Returns whether another Ready is waiting.
    pub fn take_ready(&mut self, events: &mut Events) -> bool {
        if !self.node.has_ready() {
            return false;
        }
        let mut ready = self.node.ready();
        self.taken = ready.number();
        let snapshot = self.store(&ready);
        if let Some(state) = ready.hs() {
            if (state.term, state.vote) != self.voted {
                self.voted = (state.term, state.vote);
                self.vote_changed = self.taken;
            }
        }
        let committed = ready.take_committed_entries();
        let reads = ready.take_read_states();
        let held = self.send(&mut ready, events);

        if ready.hs().is_some() || !ready.entries().is_empty() || snapshot.is_some() || !held.is_empty() {
            self.handed_out = self.taken;
            let parts = ReadyParts {
                number: self.taken,
                hard_state: ready.hs(),
                snapshot: snapshot.as_ref(),
                must_sync: ready.must_sync(),
                entries: ready.entries(),
                held_messages: &held,
            };
            events.ready(self.id, &parts);
        }
        self.node.advance_append_async(ready);
        if self.handed_out == self.durable {
            self.node.on_persist_ready(self.taken);
        }

        if !committed.is_empty() {
            let own = committed.iter().filter(|entry| entry.index > self.led_after);
            self.uncommitted_bytes = self.uncommitted_bytes.saturating_sub(own.map(data_length).sum());
            events.committed(self.id, &committed);
        }
        for read in reads {
            let context = u64::from_le_bytes(read.request_ctx.try_into().expect("contexts are ours"));
            if let Some(at) = self.reads.iter().position(|waiting| *waiting == context) {
                self.reads.remove(at);
                events.read_ready(self.id, context, read.index);
            }
        }
        self.node.has_ready()
    }

    /// Copies the Ready's entries and snapshot into the storage, and returns the snapshot's metadata. raft-rs expects
    /// to read them there immediately, even before they are durable.
    fn store(&mut self, ready: &Ready) -> Option<SnapshotMetadata> {
        let snapshot = match ready.snapshot().is_empty() {
            true => None,
            false => Some(ready.snapshot().get_metadata().clone()),
        };
        if let Some(metadata) = &snapshot {
            self.node.mut_store().reset(metadata);
            self.installing.push_back((self.taken, metadata.index));
        }
        self.node.mut_store().append(ready.entries());
        if snapshot.is_some() || !ready.entries().is_empty() {
            self.log_changed = self.taken;
        }
        snapshot
    }

    /// Emits the messages that may be sent immediately, and returns those that must wait until this Ready is durable
    /// (thesis 10.2.1).
    fn send(&mut self, ready: &mut Ready, events: &mut Events) -> Vec<Message> {
        let leads = guards::leads(&self.node.raft);
        let messages = if leads { ready.take_messages() } else { ready.take_persisted_messages() };
        // No message is sent before the term and vote are durable. Otherwise this replica could reuse the term after a
        // crash.
        let vote_durable = self.durable >= self.vote_changed;
        let mut held = Vec::new();
        for message in messages {
            let kind = message.get_msg_type();
            if self.confirms != 0 && self.confirms != message.to && asks_for_read(&message) {
                continue;
            }
            let at_once = match leads {
                // These responses date from before its election, and acknowledge a write that may not be durable yet.
                true => !matches!(kind, MessageType::MsgAppendResponse | MessageType::MsgRequestVoteResponse),
                // A heartbeat response depends on the term but not on the log. Sending it immediately keeps a slow disk
                // from causing an election.
                false => kind == MessageType::MsgHeartbeatResponse,
            };
            if at_once && vote_durable {
                events.message(self.id, &message);
            } else {
                held.push(message);
            }
        }
        held
    }
}
