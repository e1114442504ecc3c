//! Holds all Raft groups of a node, and dispatches the host's commands to them. `exec` runs the commands in order, and
//! then takes at most one Ready from each group.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use prost::Message as _;
use raft::eraftpb::{Entry, Message, SnapshotMetadata};
use raft::prelude::MessageType;

use crate::commands;
use crate::config::Settings;
use crate::group::{Group, StepResult};
use crate::inbound;
use crate::output::{DropReason, Events};
use crate::payloads::{payload_length, PayloadRefCounts};
use crate::storage::{entry_bytes, GroupStart, GroupStorage};
use crate::wire::{Fields, Reader};

const HEADER_BYTES: usize = 16;

pub struct Node {
    settings: Settings,
    groups: BTreeMap<u32, Group>,
    /// The groups that may have a Ready, in the order in which commands first touched them.
    touched: Vec<u32>,
    /// The bytes of the entries that all groups hold in memory.
    held_bytes: Rc<Cell<usize>>,
    /// The reference counts of the external payloads (see `payloads.rs`).
    payload_refs: Rc<RefCell<PayloadRefCounts>>,
    /// The bytes of the entries that arrived during this `exec` and are not yet counted in `held_bytes`.
    incoming_bytes: usize,
    messages_malformed: u32,
    /// The number of appends that were dropped because their entries exceeded `node_bytes_max`.
    messages_over_budget: u32,
}

impl Node {
    pub fn new(settings: Settings) -> Self {
        Node {
            settings,
            groups: BTreeMap::new(),
            touched: Vec::new(),
            held_bytes: Rc::default(),
            payload_refs: Rc::default(),
            incoming_bytes: 0,
            messages_malformed: 0,
            messages_over_budget: 0,
        }
    }

    /// Runs the commands in `input`, and writes a header and then the events to `out`. The header holds whether more
    /// Readies are waiting, the two counters of dropped messages, and `held_bytes`.
    pub fn exec(&mut self, input: &[u8], out: &mut Vec<u8>) {
        out.resize(HEADER_BYTES, 0);
        let mut events = Events::new(out);
        let mut reader = Reader::new(input);
        while !reader.is_empty() {
            self.command(&mut reader, &mut events);
        }
        self.take_readies(&mut events);
        let released = self.payload_refs.borrow_mut().take_unreferenced();
        if !released.is_empty() {
            events.payloads_released(&released);
        }
        let mut header = Vec::with_capacity(HEADER_BYTES);
        header.u32(u32::from(!self.touched.is_empty()));
        header.u32(self.messages_malformed);
        header.u32(self.messages_over_budget);
        header.u32(self.held_bytes.get() as u32);
        out[..HEADER_BYTES].copy_from_slice(&header);
    }

    fn take_readies(&mut self, events: &mut Events) {
        for id in std::mem::take(&mut self.touched) {
            // A group may have been closed after it was touched.
            if let Some(group) = self.groups.get_mut(&id) {
                group.report_needed(self.settings.message_bytes_max, events);
                group.touched = group.take_ready(events);
                if group.touched {
                    self.touched.push(id);
                }
            }
        }
        self.incoming_bytes = 0;
    }

    fn command(&mut self, reader: &mut Reader, events: &mut Events) {
        let kind = reader.u8();
        let id = reader.u32();
        match kind {
            commands::OPEN => self.open(id, reader),
            commands::CLOSE => {
                self.groups.remove(&id);
                self.touched.retain(|touched| *touched != id);
            }
            commands::PROPOSE | commands::PROPOSE_EXTERNAL | commands::PROPOSE_CONF_CHANGE => {
                self.propose(kind, id, reader, events)
            }
            commands::STEP => self.step(id, None, false, reader.block(), events),
            commands::STEP_EXTERNAL => self.step(id, None, true, reader.block(), events),
            commands::PAYLOADS_ADDED => {
                let (first, end) = (reader.u64(), reader.u64());
                self.payload_refs.borrow_mut().track_new(first, end);
            }
            commands::STEP_SNAPSHOT => {
                let received_index = reader.u64();
                self.step(id, Some(received_index), false, reader.block(), events);
            }
            commands::READ_INDEX => {
                let context = reader.u64();
                match self.groups.contains_key(&id) {
                    true => self.with_group(id, events, |group, events| group.read_index(context, events)),
                    false => events.read_dropped(id, context, DropReason::UnknownGroup),
                }
            }
            commands::TICK => self.with_group(id, events, |group, _| group.tick()),
            commands::PERSISTED => {
                let number = reader.u64();
                self.with_group(id, events, |group, _| group.persisted(number));
            }
            commands::APPLIED => {
                let index = reader.u64();
                // Leaders keep applied entries for lagging followers only while at most half of the memory budget is
                // in use. The rest is reserved for unapplied entries.
                let memory_is_low = self.held_bytes.get() > self.settings.node_bytes_max / 2;
                self.with_group(id, events, |group, _| {
                    group.applied(index);
                    group.free_applied_entries(memory_is_low);
                });
            }
            commands::APPLY_CONF_CHANGE => {
                let Entry { index, data, entry_type, .. } = reader.entry();
                let kind =
                    raft::prelude::EntryType::from_i32(entry_type).expect("Reader::entry has checked the entry type");
                self.with_group(id, events, |group, events| group.apply_conf_change(index, kind, &data, events));
            }
            commands::TRUNCATED => {
                let index = reader.u64();
                self.with_group(id, events, |group, _| group.truncated(index));
            }
            commands::RELEASE => {
                let index = reader.u64();
                self.with_group(id, events, |group, _| group.release(index));
            }
            commands::TRANSFER_LEADER => {
                let to = reader.u64();
                self.with_group(id, events, |group, _| group.transfer_leader(to));
            }
            commands::FORGET_LEADER => self.with_group(id, events, |group, _| group.forget_leader()),
            commands::CAMPAIGN => self.with_group(id, events, |group, _| group.campaign()),
            commands::SET_VOTE_ONLY => {
                let is_vote_only = reader.u8() != 0;
                let step_down_ticks = self.settings.election_ticks;
                self.with_group(id, events, |group, _| group.set_vote_only(is_vote_only.then(|| step_down_ticks)));
            }
            commands::REPORT_UNREACHABLE => {
                let peer = reader.u64();
                self.with_group(id, events, |group, _| group.report_unreachable(peer));
            }
            commands::REPORT_SNAPSHOT => {
                let peer = reader.u64();
                let arrived = reader.u8() != 0;
                self.with_group(id, events, |group, _| group.report_snapshot(peer, arrived));
            }
            commands::PROVIDE_ENTRIES => {
                let peer = reader.u64();
                let entries = reader.entries();
                self.with_group(id, events, |group, _| group.provide_entries(peer, entries));
            }
            commands::PROVIDE_SNAPSHOT => {
                let peer = reader.u64();
                let (index, term) = (reader.u64(), reader.u64());
                let metadata = SnapshotMetadata { index, term, conf_state: Some(reader.conf_state()) };
                self.with_group(id, events, |group, _| group.provide_snapshot(peer, metadata));
            }
            _ => panic!("command {} is not known", kind),
        }
    }

    fn open(&mut self, id: u32, reader: &mut Reader) {
        assert!(!self.groups.contains_key(&id), "group {} is opened only once", id);
        let replica = reader.u64();
        let start = GroupStart::read(reader);
        let (held_bytes, payload_refs) = (Rc::clone(&self.held_bytes), Rc::clone(&self.payload_refs));
        let group =
            Group::open(id, replica, start, &self.settings, |start| GroupStorage::new(start, held_bytes, payload_refs));
        self.groups.insert(id, group);
        self.touch(id);
    }

    fn propose(&mut self, kind: u8, id: u32, reader: &mut Reader, events: &mut Events) {
        let proposal_id = reader.u64();
        let entry = match kind {
            commands::PROPOSE_EXTERNAL => reader.placeholder().into_entry(),
            _ => Entry { data: reader.block().to_vec(), ..Entry::default() },
        };
        let bytes = payload_length(&entry);
        if !self.groups.contains_key(&id) {
            events.dropped(id, proposal_id, DropReason::UnknownGroup);
        } else if !self.fits_memory_budget(bytes) {
            events.dropped(id, proposal_id, DropReason::Full);
        } else {
            self.incoming_bytes += bytes;
            self.with_group(id, events, |group, events| match kind {
                commands::PROPOSE_CONF_CHANGE => group.propose_conf_change(proposal_id, entry, events),
                _ => group.propose(proposal_id, entry, events),
            });
        }
    }

    /// Decodes a message from a peer and passes it to its group.
    ///
    /// `received_index` is the index of the incoming snapshot whose rows the host has received. If it is `Some`, the
    /// message must be the MsgSnapshot with that index. If it is `None`, the message must not be a MsgSnapshot.
    ///
    /// `has_placeholders` says that the host has replaced large payloads with placeholders, which it marks with the
    /// entry's `context` (see `payloads.rs`). If the flag is false, a `context` can only have come from the peer, and
    /// makes the message malformed.
    fn step(
        &mut self,
        id: u32,
        received_index: Option<u64>,
        has_placeholders: bool,
        bytes: &[u8],
        events: &mut Events,
    ) {
        // Messages for a group that is not open are normal during membership changes.
        if !self.groups.contains_key(&id) {
            return;
        }
        let message = match Message::decode(bytes) {
            Ok(message)
                if inbound::snapshot_index(&message) == received_index
                    && (has_placeholders || message.entries.iter().all(|entry| entry.context.is_empty())) =>
            {
                message
            }
            _ => {
                self.messages_malformed = self.messages_malformed.wrapping_add(1);
                return;
            }
        };
        if message.msg_type == MessageType::MsgAppend as i32 && !message.entries.is_empty() {
            let bytes: usize = message.entries.iter().map(entry_bytes).sum();
            // Drop the append if memory is full. Heartbeats are still acknowledged, so the leader does not step down,
            // and resends the entries later.
            if !self.fits_memory_budget(bytes) {
                self.messages_over_budget = self.messages_over_budget.wrapping_add(1);
                return;
            }
            self.incoming_bytes += bytes;
        }
        let mut malformed = false;
        self.with_group(id, events, |group, events| {
            malformed = matches!(group.step(message, events), StepResult::Malformed)
        });
        if malformed {
            self.messages_malformed = self.messages_malformed.wrapping_add(1);
        }
    }

    fn fits_memory_budget(&self, bytes: usize) -> bool {
        self.held_bytes.get() + self.incoming_bytes + bytes <= self.settings.node_bytes_max
    }

    /// Runs a command on a group. A command for a group that is not open is ignored, because the host may have closed
    /// the group in the meantime.
    fn with_group(&mut self, id: u32, events: &mut Events, command: impl FnOnce(&mut Group, &mut Events)) {
        if let Some(group) = self.groups.get_mut(&id) {
            command(group, events);
            group.report_role(events);
            self.touch(id);
        }
    }

    /// Adds the group to `touched`, unless it is already there.
    fn touch(&mut self, id: u32) {
        if let Some(group) = self.groups.get_mut(&id) {
            if !group.touched {
                group.touched = true;
                self.touched.push(id);
            }
        }
    }

    /// Writes one record for each member of the group, if this node's replica is the leader.
    pub fn progress(&self, id: u32, out: &mut Vec<u8>) {
        let group = match self.groups.get(&id) {
            Some(group) if crate::guards::is_leader(&group.raw_node.raft) => group,
            _ => return,
        };
        let mut members: Vec<_> = group.raw_node.raft.prs().iter().collect();
        members.sort_unstable_by_key(|(peer, _)| **peer);
        for (peer, progress) in members {
            out.u64(*peer);
            out.u64(progress.matched);
            out.u64(progress.next_idx);
            out.u8(u8::from(progress.recent_active || group.was_just_active(*peer)));
            out.u8(match progress.state {
                raft::ProgressState::Probe => 0,
                raft::ProgressState::Replicate => 1,
                raft::ProgressState::Snapshot => 2,
            });
        }
    }
}
