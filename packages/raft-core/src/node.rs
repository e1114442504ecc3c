//! Holds all groups of a node. `exec` runs the commands in order, and then takes one Ready from each group that has
//! one.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use prost::Message as _;
use raft::eraftpb::{Entry, Message, SnapshotMetadata};
use raft::prelude::MessageType;

use crate::commands;
use crate::config::Settings;
use crate::group::{Group, Stepped};
use crate::inbound;
use crate::kept::{data_length, Needs};
use crate::output::{DropReason, Events};
use crate::storage::{entry_bytes, GroupStorage, Start};
use crate::wire::{Fields, Reader};

pub struct Node {
    settings: Settings,
    groups: BTreeMap<u32, Group>,
    /// The groups that may have a Ready, in the order in which commands first touched them.
    touched: Vec<u32>,
    /// The bytes of the entries that all groups hold in memory.
    held_bytes: Rc<Cell<usize>>,
    needs: Rc<RefCell<Needs>>,
    /// The bytes of the entries that arrived during this `exec` and are not yet counted in `held_bytes`.
    incoming_bytes: usize,
    messages_malformed: u32,
    messages_over_budget: u32,
}

impl Node {
    pub fn new(settings: Settings) -> Self {
        Node {
            settings,
            groups: BTreeMap::new(),
            touched: Vec::new(),
            held_bytes: Rc::default(),
            needs: Rc::default(),
            incoming_bytes: 0,
            messages_malformed: 0,
            messages_over_budget: 0,
        }
    }

    /// Writes a header and then the events to `out`. The header holds whether more Readies are waiting, the two
    /// counters of dropped messages, and `held_bytes`.
    pub fn exec(&mut self, input: &[u8], out: &mut Vec<u8>) {
        out.resize(HEADER_BYTES, 0);
        let mut events = Events::new(out);
        let mut reader = Reader::new(input);
        while !reader.is_empty() {
            self.command(&mut reader, &mut events);
        }
        self.take_readies(&mut events);
        let needless = self.needs.borrow_mut().take_needless();
        if !needless.is_empty() {
            events.needless(&needless);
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
                group.report_wanted(self.settings.message_bytes_max, events);
                group.touched = group.take_ready(events);
                if group.touched {
                    self.touched.push(id);
                }
            }
        }
        self.incoming_bytes = 0;
    }

    fn command(&mut self, from: &mut Reader, events: &mut Events) {
        let kind = from.u8();
        let id = from.u32();
        match kind {
            commands::OPEN => self.open(id, from),
            commands::CLOSE => {
                self.groups.remove(&id);
                self.touched.retain(|touched| *touched != id);
            }
            commands::PROPOSE | commands::PROPOSE_KEPT | commands::PROPOSE_CHANGE => self.propose(kind, id, from, events),
            commands::STEP => self.step(id, None, false, from.block(), events),
            commands::STEP_KEPT => self.step(id, None, true, from.block(), events),
            commands::KEPT => {
                let (first, end) = (from.u64(), from.u64());
                self.needs.borrow_mut().came(first, end);
            }
            commands::STEP_SNAPSHOT => {
                let staged = from.u64();
                self.step(id, Some(staged), false, from.block(), events);
            }
            commands::READ_INDEX => {
                let context = from.u64();
                match self.groups.contains_key(&id) {
                    true => self.run(id, events, |group, events| group.read_index(context, events)),
                    false => events.read_dropped(id, context, DropReason::UnknownGroup),
                }
            }
            commands::TICK => self.run(id, events, |group, _| group.tick()),
            commands::PERSISTED => {
                let number = from.u64();
                self.run(id, events, |group, _| group.persisted(number));
            }
            commands::APPLIED => {
                let index = from.u64();
                // Entries for lagging followers may use half of the memory budget. The rest is for unapplied entries.
                let scarce = self.held_bytes.get() > self.settings.node_bytes_max / 2;
                self.run(id, events, |group, _| {
                    group.applied(index);
                    group.release(scarce);
                });
            }
            commands::APPLY_CHANGE => {
                let Entry { index, data, entry_type, .. } = from.entry();
                let kind = raft::prelude::EntryType::from_i32(entry_type).expect("checked when read");
                self.run(id, events, |group, events| group.apply_change(index, kind, &data, events));
            }
            commands::TRUNCATED => {
                let index = from.u64();
                self.run(id, events, |group, _| group.truncated(index));
            }
            commands::TRANSFER_LEADER => {
                let to = from.u64();
                self.run(id, events, |group, _| group.transfer_leader(to));
            }
            commands::FORGET_LEADER => self.run(id, events, |group, _| group.forget_leader()),
            commands::CAMPAIGN => self.run(id, events, |group, _| group.campaign()),
            commands::ABSTAIN => {
                let abstains = from.u8() != 0;
                let leads_for = self.settings.election_ticks;
                self.run(id, events, |group, _| group.abstain(abstains.then(|| leads_for)));
            }
            commands::REPORT_UNREACHABLE => {
                let peer = from.u64();
                self.run(id, events, |group, _| group.report_unreachable(peer));
            }
            commands::REPORT_SNAPSHOT => {
                let peer = from.u64();
                let arrived = from.u8() != 0;
                self.run(id, events, |group, _| group.report_snapshot(peer, arrived));
            }
            commands::PROVIDE_ENTRIES => {
                let peer = from.u64();
                let entries = from.entries();
                self.run(id, events, |group, _| group.provide_entries(peer, entries));
            }
            commands::PROVIDE_SNAPSHOT => {
                let peer = from.u64();
                let (index, term) = (from.u64(), from.u64());
                let metadata = SnapshotMetadata { index, term, conf_state: Some(from.conf_state()) };
                self.run(id, events, |group, _| group.provide_snapshot(peer, metadata));
            }
            _ => panic!("command {} is not known", kind),
        }
    }

    fn open(&mut self, id: u32, from: &mut Reader) {
        assert!(!self.groups.contains_key(&id), "group {} is opened once", id);
        let replica = from.u64();
        let start = Start::read(from);
        let (held_bytes, needs) = (Rc::clone(&self.held_bytes), Rc::clone(&self.needs));
        let group = Group::open(id, replica, start, &self.settings, |start| GroupStorage::new(start, held_bytes, needs));
        self.groups.insert(id, group);
        self.touch(id);
    }

    fn propose(&mut self, kind: u8, id: u32, from: &mut Reader, events: &mut Events) {
        let ticket = from.u64();
        let entry = match kind {
            commands::PROPOSE_KEPT => from.kept().entry(),
            _ => Entry { data: from.block().to_vec(), ..Entry::default() },
        };
        let bytes = data_length(&entry);
        if !self.groups.contains_key(&id) {
            events.dropped(id, ticket, DropReason::UnknownGroup);
        } else if !self.has_room(bytes) {
            events.dropped(id, ticket, DropReason::Full);
        } else {
            self.incoming_bytes += bytes;
            self.run(id, events, |group, events| match kind {
                commands::PROPOSE_CHANGE => group.propose_change(ticket, entry, events),
                _ => group.propose(ticket, entry, events),
            });
        }
    }

    /// Decodes a message from a peer and passes it to its group.
    ///
    /// `staged` is the index of the incoming snapshot whose rows the host has received. If it is set, the message must
    /// be the MsgSnapshot with that index, and otherwise it must not be a MsgSnapshot.
    ///
    /// `kept` says that the host has replaced large payloads with their ids (see `kept.rs`). If it is false, an entry's
    /// context can only have come from the peer, and makes the message malformed.
    fn step(&mut self, id: u32, staged: Option<u64>, kept: bool, bytes: &[u8], events: &mut Events) {
        // Messages for a group that is not open are normal during membership changes.
        if !self.groups.contains_key(&id) {
            return;
        }
        let message = match Message::decode(bytes) {
            Ok(message)
                if inbound::snapshot_index(&message) == staged
                    && (kept || message.entries.iter().all(|entry| entry.context.is_empty())) =>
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
            // Drop the append if memory is full. Heartbeats are still acknowledged, so the leader stays in office and
            // resends the entries later.
            if !self.has_room(bytes) {
                self.messages_over_budget = self.messages_over_budget.wrapping_add(1);
                return;
            }
            self.incoming_bytes += bytes;
        }
        let mut malformed = false;
        self.run(id, events, |group, _| malformed = matches!(group.step(message), Stepped::Malformed));
        if malformed {
            self.messages_malformed = self.messages_malformed.wrapping_add(1);
        }
    }

    fn has_room(&self, bytes: usize) -> bool {
        self.held_bytes.get() + self.incoming_bytes + bytes <= self.settings.node_bytes_max
    }

    /// Runs a command on a group. A command for a group that is not open is ignored, because the host may have closed
    /// the group in the meantime.
    fn run(&mut self, id: u32, events: &mut Events, command: impl FnOnce(&mut Group, &mut Events)) {
        if let Some(group) = self.groups.get_mut(&id) {
            command(group, events);
            group.report_role(events);
            self.touch(id);
        }
    }

    fn touch(&mut self, id: u32) {
        if let Some(group) = self.groups.get_mut(&id) {
            if !group.touched {
                group.touched = true;
                self.touched.push(id);
            }
        }
    }

    pub fn progress(&self, id: u32, out: &mut Vec<u8>) {
        let group = match self.groups.get(&id) {
            Some(group) if crate::guards::leads(&group.node.raft) => group,
            _ => return,
        };
        let mut members: Vec<_> = group.node.raft.prs().iter().collect();
        members.sort_unstable_by_key(|(peer, _)| **peer);
        for (peer, progress) in members {
            out.u64(*peer);
            out.u64(progress.matched);
            out.u64(progress.next_idx);
            out.u8(u8::from(progress.recent_active));
            out.u8(match progress.state {
                raft::ProgressState::Probe => 0,
                raft::ProgressState::Replicate => 1,
                raft::ProgressState::Snapshot => 2,
            });
        }
    }
}

const HEADER_BYTES: usize = 16;
