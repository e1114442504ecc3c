//! Implements raft-rs' `Storage` for one group. The host has the whole log on disk. This storage holds the terms of
//! all entries, but only the tail of the log itself: the unapplied entries and a few recently applied ones. A host that
//! lags in applying releases the committed entries that it has received, and reads them back from its disk.
//!
//! `term()` never needs the host. If raft-rs needs older entries to send an append, `entries()` records them in
//! `Needed`, and the host later provides them in `fetched`. Entries that were truncated from the log are reported as
//! `Compacted`, which makes raft-rs ask for a snapshot.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot, SnapshotMetadata};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

use crate::payloads::{payload_length, PayloadRefCounts};
use crate::wire::Reader;

#[derive(Clone, Copy)]
struct Position {
    index: u64,
    term: u64,
}

/// Run-length encoding of terms: the entries from `first` up to the start of the next run have this term.
#[derive(Clone, Copy)]
struct TermRun {
    first: u64,
    term: u64,
}

/// The data that raft-rs could not send because it is not in memory. It is collected while the commands of an `exec`
/// run, and requested from the host at its end.
#[derive(Default)]
pub struct Needed {
    /// The first index of each range of entries that must be read from the disk.
    pub entries: Vec<u64>,
    /// The snapshots that are needed, as (peer, minimum index).
    pub snapshots: Vec<(u64, u64)>,
}

/// The recovered state from which a group is opened.
pub struct GroupStart {
    pub hard_state: HardState,
    pub conf_state: ConfState,
    pub applied: u64,
    truncated: Position,
    term_runs: VecDeque<TermRun>,
    last: u64,
    last_freed_change: u64,
    /// The tail of the log. The host has the earlier unapplied entries, which are all committed.
    entries: VecDeque<Entry>,
}

impl GroupStart {
    pub fn read(reader: &mut Reader) -> Self {
        let hard_state = HardState { term: reader.u64(), vote: reader.u64(), commit: reader.u64() };
        let conf_state = reader.conf_state();
        let applied = reader.u64();
        let truncated = Position { index: reader.u64(), term: reader.u64() };
        let term_runs = (0..reader.u32()).map(|_| TermRun { first: reader.u64(), term: reader.u64() }).collect();
        let last = reader.u64();
        let last_freed_change = reader.u64();
        let entries: VecDeque<Entry> = reader.entries().into();
        let start =
            GroupStart { hard_state, conf_state, applied, truncated, term_runs, last, last_freed_change, entries };
        start.check();
        start
    }

    /// Returns the index after which entries are delivered as committed.
    pub fn delivered(&self) -> u64 {
        self.last - self.entries.len() as u64
    }

    fn check(&self) {
        let commit = self.hard_state.commit;
        assert!(self.truncated.index <= self.applied, "truncated <= applied");
        assert!(self.applied <= commit && commit <= self.last, "applied <= commit <= last");
        assert!(self.applied + self.entries.len() as u64 <= self.last, "no applied entry is given");
        assert!(self.delivered() <= commit, "all entries after the commit index are given");
        let first_run = self.term_runs.front().map_or(self.last + 1, |run| run.first);
        assert_eq!(first_run, self.truncated.index + 1, "the term runs cover the retained log");
        let members = self.conf_state.voters.len() + self.conf_state.learners.len();
        // If the log started at index 0, a new replica could replay it from an empty configuration. A later start
        // forces the replica to get its configuration from a snapshot.
        assert!(members == 0 || self.truncated.index > 0, "the log of a group with members starts after index 0");
    }
}

pub struct GroupStorage {
    initial: RaftState,
    /// The position just before the first entry that the log on disk still has.
    truncated: Position,
    /// The terms of the entries in (truncated, last].
    term_runs: VecDeque<TermRun>,
    last: u64,
    /// The tail of the log, up to `last`. It includes at least the entries that the host has not received as committed.
    entries: VecDeque<Entry>,
    /// The index of the last membership change before `entries`, or 0.
    last_freed_change: u64,
    /// The bytes of `entries`.
    bytes: usize,
    /// The bytes of the entries that all groups of the node hold in memory.
    held_bytes: Rc<Cell<usize>>,
    payload_refs: Rc<RefCell<PayloadRefCounts>>,
    /// Older entries that the host has read from the disk. They are here only during `provide_entries`.
    pub fetched: Vec<Entry>,
    /// Snapshots that wait to be sent, by peer.
    pending_snapshots: RefCell<BTreeMap<u64, Snapshot>>,
    needed: RefCell<Needed>,
}

impl GroupStorage {
    pub fn new(start: GroupStart, held_bytes: Rc<Cell<usize>>, payload_refs: Rc<RefCell<PayloadRefCounts>>) -> Self {
        let delivered = start.delivered();
        let mut storage = GroupStorage {
            initial: RaftState { hard_state: start.hard_state, conf_state: start.conf_state },
            truncated: start.truncated,
            last: delivered,
            term_runs: start.term_runs,
            last_freed_change: start.last_freed_change,
            entries: VecDeque::new(),
            bytes: 0,
            held_bytes,
            payload_refs,
            fetched: Vec::new(),
            pending_snapshots: RefCell::default(),
            needed: RefCell::default(),
        };
        for entry in start.entries {
            assert_eq!(entry.index, storage.last + 1, "the entries are consecutive");
            assert_eq!(storage.term_in_runs(entry.index), entry.term, "entries agree with the term runs");
            storage.push(entry);
        }
        storage
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the index of the first entry in memory, or `last + 1` if there is none.
    pub fn first_in_memory(&self) -> u64 {
        self.last + 1 - self.entries.len() as u64
    }

    /// Appends the entries, replacing any existing ones from the first entry's index on.
    pub fn append(&mut self, entries: &[Entry]) {
        let first = match entries.first() {
            Some(entry) => entry.index,
            None => return,
        };
        assert!(first >= self.first_in_memory() && first <= self.last + 1, "an append leaves no gap");
        while self.last >= first {
            let entry = self.entries.pop_back().expect("a replaced entry is in memory");
            self.uncount(&entry);
            self.last -= 1;
        }
        while self.term_runs.back().map_or(false, |run| run.first >= first) {
            self.term_runs.pop_back();
        }
        for entry in entries {
            let previous_term = self.term_runs.back().map_or(self.truncated.term, |run| run.term);
            if self.term_runs.is_empty() || entry.term != previous_term {
                self.term_runs.push_back(TermRun { first: entry.index, term: entry.term });
            }
            self.push(entry.clone());
        }
    }

    /// Frees the entries up to and including `up_to`.
    pub fn free_up_to(&mut self, up_to: u64) {
        while self.first_in_memory() <= up_to && !self.entries.is_empty() {
            let entry = self.entries.pop_front().expect("not empty");
            if entry.get_entry_type() != EntryType::EntryNormal {
                self.last_freed_change = entry.index;
            }
            self.uncount(&entry);
        }
    }

    /// The host has truncated the log up to and including `index`. The caller has checked that `index` is applied.
    pub fn truncate(&mut self, index: u64) {
        if index <= self.truncated.index {
            return;
        }
        self.truncated = Position { index, term: self.term_in_runs(index) };
        self.free_up_to(index);
        while self.term_runs.get(1).map_or(false, |next| next.first <= index + 1) {
            self.term_runs.pop_front();
        }
        if index == self.last {
            self.term_runs.clear();
        } else if let Some(run) = self.term_runs.front_mut() {
            run.first = index + 1;
        }
    }

    /// A snapshot replaces the whole log.
    pub fn reset(&mut self, snapshot: &SnapshotMetadata) {
        self.free_up_to(self.last);
        self.last_freed_change = 0;
        self.term_runs.clear();
        self.truncated = Position { index: snapshot.index, term: snapshot.term };
        self.last = snapshot.index;
    }

    pub fn add_pending_snapshot(&mut self, peer: u64, metadata: SnapshotMetadata) {
        let snapshot = Snapshot { data: Vec::new(), metadata: Some(metadata) };
        self.pending_snapshots.get_mut().insert(peer, snapshot);
    }

    /// Discards the snapshots that were waiting to be sent when this replica stopped being the leader.
    pub fn discard_pending_snapshots(&mut self) {
        self.pending_snapshots.get_mut().clear();
    }

    pub fn take_needed(&mut self) -> Needed {
        std::mem::take(self.needed.get_mut())
    }

    fn push(&mut self, entry: Entry) {
        let bytes = entry_bytes(&entry);
        self.bytes += bytes;
        self.held_bytes.set(self.held_bytes.get() + bytes);
        self.payload_refs.borrow_mut().add(&entry);
        self.last = entry.index;
        self.entries.push_back(entry);
    }

    /// Subtracts an entry that has left `entries` from the byte counts and the reference counts.
    fn uncount(&mut self, entry: &Entry) {
        let bytes = entry_bytes(entry);
        self.bytes -= bytes;
        self.held_bytes.set(self.held_bytes.get() - bytes);
        self.payload_refs.borrow_mut().remove(entry);
    }

    /// Answers raft-rs when it is about to campaign, and reads all unapplied entries in [low, high). It only checks
    /// whether one of them is a membership change, so one such entry without data stands for the freed ones.
    fn membership_changes(&self, low: u64, high: u64) -> Vec<Entry> {
        let mut freed = Entry { index: self.last_freed_change, ..Entry::default() };
        freed.set_entry_type(EntryType::EntryConfChangeV2);
        let changes = std::iter::once(&freed).chain(&self.entries);
        let is_wanted =
            |entry: &&Entry| entry.get_entry_type() != EntryType::EntryNormal && (low..high).contains(&entry.index);
        changes.filter(is_wanted).cloned().collect()
    }

    /// Returns the term of the entry at `index`, which must be in (truncated, last].
    fn term_in_runs(&self, index: u64) -> u64 {
        match self.term_runs.back() {
            Some(run) if run.first <= index => run.term,
            _ => self.term_runs[self.term_runs.partition_point(|run| run.first <= index) - 1].term,
        }
    }
}

impl Drop for GroupStorage {
    fn drop(&mut self) {
        self.free_up_to(self.last);
    }
}

/// Returns the bytes that an entry counts toward the limits: its payload and the `Entry` struct.
pub fn entry_bytes(entry: &Entry) -> usize {
    payload_length(entry) + std::mem::size_of::<Entry>()
}

/// Clones as many leading entries as fit in `bytes_max`, but at least one.
fn take_limited<'a>(entries: impl Iterator<Item = &'a Entry>, bytes_max: Option<u64>) -> Vec<Entry> {
    let mut left = bytes_max.unwrap_or(u64::MAX);
    let mut taken = Vec::new();
    for entry in entries {
        let bytes = entry_bytes(entry) as u64;
        if bytes > left && !taken.is_empty() {
            break;
        }
        left = left.saturating_sub(bytes);
        taken.push(entry.clone());
    }
    taken
}

impl Storage for GroupStorage {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(self.initial.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let max_size = max_size.into();
        let count = (high - low) as usize;
        let first_in_memory = self.first_in_memory();
        if low <= self.truncated.index {
            return Err(Error::Store(StorageError::Compacted));
        }
        if low >= first_in_memory {
            let skipped = (low - first_in_memory) as usize;
            return Ok(take_limited(self.entries.iter().skip(skipped).take(count), max_size));
        }
        let fetched_first = self.fetched.first().map_or(u64::MAX, |entry| entry.index);
        if fetched_first <= low && low < fetched_first + self.fetched.len() as u64 {
            let skipped = (low - fetched_first) as usize;
            return Ok(take_limited(self.fetched.iter().skip(skipped).take(count), max_size));
        }
        if !context.can_async() {
            assert!(max_size.is_none(), "only appends and campaigns read freed entries");
            return Ok(self.membership_changes(low, high));
        }
        self.needed.borrow_mut().entries.push(low);
        Err(Error::Store(StorageError::LogTemporarilyUnavailable))
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index < self.truncated.index {
            return Err(Error::Store(StorageError::Compacted));
        }
        if index > self.last {
            return Err(Error::Store(StorageError::Unavailable));
        }
        if index == self.truncated.index {
            return Ok(self.truncated.term);
        }
        Ok(self.term_in_runs(index))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.truncated.index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> Result<Snapshot> {
        let index_min = request_index.max(self.truncated.index);
        match self.pending_snapshots.borrow_mut().remove(&to) {
            Some(snapshot) if snapshot.get_metadata().index >= index_min => Ok(snapshot),
            _ => {
                self.needed.borrow_mut().snapshots.push((to, index_min));
                Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
            }
        }
    }
}
