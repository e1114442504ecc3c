//! Builds raft-rs' configuration from the node's settings and from the options that are fixed in sherd.

use raft::{Config, ReadOnlyOption};

#[derive(Clone)]
pub struct Settings {
    pub election_ticks: usize,
    pub heartbeat_ticks: usize,
    pub message_bytes_max: u64,
    pub inflight_messages_max: usize,
    pub uncommitted_bytes_max: u64,
    /// The limit on the committed entries that one `exec` returns for one group.
    pub committed_bytes_max: u64,
    /// The limit on the entries that all groups together hold in memory.
    pub node_bytes_max: usize,
}

pub fn raft_config(settings: &Settings, replica: u64, applied: u64) -> Config {
    Config {
        id: replica,
        applied,
        election_tick: settings.election_ticks,
        heartbeat_tick: settings.heartbeat_ticks,
        max_size_per_msg: settings.message_bytes_max,
        max_inflight_msgs: settings.inflight_messages_max,
        max_committed_size_per_ready: settings.committed_bytes_max,
        // A partitioned replica must not force an election when it reconnects (thesis 9.6).
        pre_vote: true,
        // A leader that cannot reach a quorum must step down (thesis 6.2).
        check_quorum: true,
        read_only_option: ReadOnlyOption::Safe,
        // Followers learn the commit index from the next append or heartbeat, which halves the messages per write.
        skip_bcast_commit: true,
        // raft-rs ignores `max_size_per_msg` when it merges appends.
        batch_append: false,
        ..Config::default()
    }
}
