//! Catches up a follower that needs entries which are no longer in memory, with entries from the disk or with a
//! snapshot.
//!
//! When raft-rs tries to send such entries, `GroupStorage` records in `Needed` what is missing. This file turns that
//! record into a request to the host, and retries the send when the host provides the data.

use raft::eraftpb::{Entry, SnapshotMetadata};

use crate::group::Group;
use crate::guards;
use crate::output::Events;

/// One fetch reads enough entries for this many messages, because a follower that lags far behind needs many.
const FETCH_MESSAGES: u64 = 4;

impl Group {
    /// Requests the data that raft-rs could not send during this `exec`. Each peer has at most one request for entries
    /// in flight. A request for a snapshot is repeated with each heartbeat until the host provides one.
    pub fn report_needed(&mut self, message_bytes_max: u64, events: &mut Events) {
        let mut needed = self.raw_node.mut_store().take_needed();
        if !guards::is_leader(&self.raw_node.raft) {
            return;
        }
        needed.snapshots.sort_unstable();
        needed.snapshots.dedup_by_key(|(peer, _)| *peer);
        for (peer, index_min) in needed.snapshots {
            events.snapshot_needed(self.id, peer, index_min);
        }
        let first_in_memory = self.raw_node.store().first_in_memory();
        needed.entries.sort_unstable();
        needed.entries.dedup();
        for from in needed.entries {
            let waiting = self.raw_node.raft.prs().iter().filter(|(_, progress)| progress.next_idx == from);
            let mut peers: Vec<u64> = waiting.map(|(id, _)| *id).filter(|id| !self.fetching.contains(id)).collect();
            peers.sort_unstable();
            for peer in peers {
                self.fetching.push(peer);
                events.entries_needed(self.id, peer, from, first_in_memory, message_bytes_max * FETCH_MESSAGES);
            }
        }
    }

    /// Sends the fetched entries to the peer, in as many messages as its in-flight window allows.
    pub fn provide_entries(&mut self, peer: u64, entries: Vec<Entry>) {
        self.fetching.retain(|fetching| *fetching != peer);
        let consecutive = entries.windows(2).all(|pair| pair[0].index + 1 == pair[1].index);
        assert!(consecutive, "the provided entries are consecutive");
        let end = entries.last().map_or(0, |entry| entry.index + 1);
        self.raw_node.mut_store().fetched = entries;
        while let Some(next) = self.next_index_to_send(peer).filter(|next| *next < end) {
            self.raw_node.raft.send_append(peer);
            if self.next_index_to_send(peer).map_or(true, |after| after <= next) {
                break;
            }
        }
        self.raw_node.mut_store().fetched = Vec::new();
    }

    /// The host has a snapshot ready for this peer. raft-rs sends it as soon as it considers the peer active.
    pub fn provide_snapshot(&mut self, peer: u64, metadata: SnapshotMetadata) {
        assert!(metadata.index <= self.raw_node.raft.raft_log.applied, "a snapshot covers only applied entries");
        if guards::is_leader(&self.raw_node.raft) && self.raw_node.raft.prs().get(peer).is_some() {
            self.raw_node.mut_store().add_pending_snapshot(peer, metadata);
            self.raw_node.raft.send_append(peer);
        }
    }

    /// Returns the peer's next index, or `None` if this replica is not the leader or replication to the peer is paused.
    fn next_index_to_send(&self, peer: u64) -> Option<u64> {
        let progress = self.raw_node.raft.prs().get(peer)?;
        match guards::is_leader(&self.raw_node.raft) && !progress.is_paused() {
            true => Some(progress.next_idx),
            false => None,
        }
    }
}
