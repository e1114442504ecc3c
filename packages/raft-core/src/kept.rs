//! Large entry payloads are kept by the host, which has them in memory anyway. Inside this module, the entry holds only
//! a `Kept`: the payload's id and length.
//!
//! This saves memory, because raft-rs copies an entry several times and WebAssembly memory never shrinks. raft-rs reads
//! only the payloads of membership changes, which are always stored inline.

use std::collections::BTreeMap;

use raft::eraftpb::Entry;

/// The `context` of an entry whose data is a `Kept`. sherd has no other use for that field, and rejects entries from
/// peers that set it.
const MARK: &[u8] = &[1];
const BYTES: usize = 12;

#[derive(Clone, Copy)]
pub struct Kept {
    pub id: u64,
    pub length: u32,
}

impl Kept {
    pub fn of(entry: &Entry) -> Option<Kept> {
        if entry.context.is_empty() {
            return None;
        }
        assert!(entry.context == MARK && entry.data.len() == BYTES, "nothing else has a context");
        let (id, length) = entry.data.split_at(8);
        Some(Kept {
            id: u64::from_le_bytes(id.try_into().unwrap()),
            length: u32::from_le_bytes(length.try_into().unwrap()),
        })
    }

    pub fn entry(self) -> Entry {
        let data = [&self.id.to_le_bytes()[..], &self.length.to_le_bytes()[..]].concat();
        Entry { data, context: MARK.to_vec(), ..Entry::default() }
    }
}

/// Returns the length of an entry's payload, whether it is inline or kept by the host.
pub fn data_length(entry: &Entry) -> usize {
    Kept::of(entry).map_or(entry.data.len(), |kept| kept.length as usize)
}

/// Reference counts of the payloads that the host keeps, across all groups.
#[derive(Default)]
pub struct Needs {
    /// For each payload id, the number of entries in memory that refer to it.
    entries: BTreeMap<u64, u32>,
    /// The ids that may be unreferenced, because they were added or lost their last reference during this `exec`.
    doubtful: Vec<u64>,
}

impl Needs {
    /// Records that the host has added the payloads with the ids `from..to`.
    pub fn came(&mut self, from: u64, to: u64) {
        self.doubtful.extend(from..to);
    }

    pub fn add(&mut self, entry: &Entry) {
        if let Some(kept) = Kept::of(entry) {
            *self.entries.entry(kept.id).or_insert(0) += 1;
        }
    }

    pub fn remove(&mut self, entry: &Entry) {
        if let Some(Kept { id, .. }) = Kept::of(entry) {
            let count = self.entries.get_mut(&id).expect("what a log holds is counted");
            *count -= 1;
            if *count == 0 {
                self.entries.remove(&id);
                self.doubtful.push(id);
            }
        }
    }

    /// Returns the ids of the payloads that the host can free. Call it only at the end of an `exec`, when every entry
    /// is either in a group's storage, where it is counted, or in the events.
    pub fn take_needless(&mut self) -> Vec<u64> {
        let mut ids = std::mem::take(&mut self.doubtful);
        ids.sort_unstable();
        ids.dedup();
        ids.retain(|id| !self.entries.contains_key(id));
        ids
    }
}
