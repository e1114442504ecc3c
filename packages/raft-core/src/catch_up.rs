//! Catches up a follower that needs entries which are no longer in memory, with entries from the disk or with a
//! snapshot.
//!
//! When raft-rs tries to send such entries, the storage records what is missing. This file turns that record into a
//! request to the host, and retries the send when the host provides the data.

use raft::eraftpb::{Entry, SnapshotMetadata};

use crate::group::Group;
use crate::guards;
use crate::output::Events;

/// One fetch reads enough entries for this many messages, because a follower that lags far behind needs many.
const FETCH_MESSAGES: u64 = 4;

impl Group {
    /// Requests the data that raft-rs could not send during this `exec`. Each peer has at most one request for entries
    /// in flight. A request for a snapshot is repeated with each heartbeat until the host provides one.
    pub fn report_wanted(&mut self, message_bytes_max: u64, events: &mut Events) {
        let mut wanted = self.node.mut_store().take_wanted();
        if !guards::leads(&self.node.raft) {
            return;
        }
        wanted.snapshots.sort_unstable();
        wanted.snapshots.dedup_by_key(|(peer, _)| *peer);
        for (peer, at_least) in wanted.snapshots {
            events.snapshot_wanted(self.id, peer, at_least);
        }
        let memory_first = self.node.store().memory_first();
        wanted.entries.sort_unstable();
        wanted.entries.dedup();
        for from in wanted.entries {
            let waiting = self.node.raft.prs().iter().filter(|(_, progress)| progress.next_idx == from);
            let mut peers: Vec<u64> = waiting.map(|(id, _)| *id).filter(|id| !self.fetching.contains(id)).collect();
            peers.sort_unstable();
            for peer in peers {
                self.fetching.push(peer);
                events.entries_wanted(self.id, peer, from, memory_first, message_bytes_max * FETCH_MESSAGES);
            }
        }
    }

    /// Sends the fetched entries to the peer, in as many messages as its in-flight window allows.
    pub fn provide_entries(&mut self, peer: u64, entries: Vec<Entry>) {
        self.fetching.retain(|fetching| *fetching != peer);
        let consecutive = entries.windows(2).all(|pair| pair[0].index + 1 == pair[1].index);
        assert!(consecutive, "entries of the log follow each other");
        let end = entries.last().map_or(0, |entry| entry.index + 1);
        self.node.mut_store().fetched = entries;
        while let Some(next) = self.sendable(peer).filter(|next| *next < end) {
            self.node.raft.send_append(peer);
            if self.sendable(peer).map_or(true, |after| after <= next) {
                break;
            }
        }
        self.node.mut_store().fetched = Vec::new();
    }

    /// The host has a snapshot ready for this peer. raft-rs sends it as soon as it considers the peer active.
    pub fn provide_snapshot(&mut self, peer: u64, metadata: SnapshotMetadata) {
        assert!(metadata.index <= self.node.raft.raft_log.applied, "a snapshot holds applied entries");
        if guards::leads(&self.node.raft) && self.node.raft.prs().get(peer).is_some() {
            self.node.mut_store().offer_snapshot(peer, metadata);
            self.node.raft.send_append(peer);
        }
    }

    /// Returns the peer's next index, or `None` if this replica is not the leader or replication to the peer is paused.
    fn sendable(&self, peer: u64) -> Option<u64> {
        let progress = self.node.raft.prs().get(peer)?;
        match guards::leads(&self.node.raft) && !progress.is_paused() {
            true => Some(progress.next_idx),
            false => None,
        }
    }
}
