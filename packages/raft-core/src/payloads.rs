//! External payloads: the data of a large entry stays outside this module, in the host, which has it in memory anyway.
//! Inside the module, the entry holds only a `Placeholder` with the payload's id and length. The module counts the
//! references to each payload, and tells the host when it can free one.
//!
//! This saves memory, because raft-rs copies an entry several times and WebAssembly memory never shrinks. It is safe
//! because raft-rs reads only the data of membership changes, which is never external.

use std::collections::BTreeMap;

use raft::eraftpb::Entry;

/// The `context` of an entry whose data is a `Placeholder`. sherd has no other use for that field, and rejects
/// entries from peers that set it.
const PLACEHOLDER_CONTEXT: &[u8] = &[1];
const PLACEHOLDER_BYTES: usize = 12;

/// Takes the place of an external payload in an entry's `data`.
#[derive(Clone, Copy)]
pub struct Placeholder {
    pub id: u64,
    pub length: u32,
}

impl Placeholder {
    /// Returns the entry's placeholder, or `None` if its payload is inline.
    pub fn of(entry: &Entry) -> Option<Placeholder> {
        if entry.context.is_empty() {
            return None;
        }
        assert!(
            entry.context == PLACEHOLDER_CONTEXT && entry.data.len() == PLACEHOLDER_BYTES,
            "only a placeholder has a context"
        );
        let (id, length) = entry.data.split_at(8);
        Some(Placeholder {
            id: u64::from_le_bytes(id.try_into().unwrap()),
            length: u32::from_le_bytes(length.try_into().unwrap()),
        })
    }

    pub fn into_entry(self) -> Entry {
        let data = [&self.id.to_le_bytes()[..], &self.length.to_le_bytes()[..]].concat();
        Entry { data, context: PLACEHOLDER_CONTEXT.to_vec(), ..Entry::default() }
    }
}

/// Returns the length of an entry's payload, whether it is inline or external.
pub fn payload_length(entry: &Entry) -> usize {
    Placeholder::of(entry).map_or(entry.data.len(), |placeholder| placeholder.length as usize)
}

/// The reference counts of the external payloads, across all groups.
#[derive(Default)]
pub struct PayloadRefCounts {
    /// For each payload id, the number of entries in memory that refer to it.
    counts: BTreeMap<u64, u32>,
    /// The ids that may be unreferenced, because they were added or lost their last reference during this `exec`.
    maybe_unreferenced: Vec<u64>,
}

impl PayloadRefCounts {
    /// Records that the host has added the payloads with the ids `first..end`. Without this, a payload whose proposal
    /// or message was dropped would never be released, because it never gets a reference.
    pub fn track_new(&mut self, first: u64, end: u64) {
        self.maybe_unreferenced.extend(first..end);
    }

    pub fn add(&mut self, entry: &Entry) {
        if let Some(placeholder) = Placeholder::of(entry) {
            *self.counts.entry(placeholder.id).or_insert(0) += 1;
        }
    }

    pub fn remove(&mut self, entry: &Entry) {
        if let Some(Placeholder { id, .. }) = Placeholder::of(entry) {
            let count = self.counts.get_mut(&id).expect("every stored placeholder is counted");
            *count -= 1;
            if *count == 0 {
                self.counts.remove(&id);
                self.maybe_unreferenced.push(id);
            }
        }
    }

    /// Returns the ids of the payloads that the host can free. Call this only at the end of an `exec`. Before
    /// that, raft-rs may hold entries that are neither counted in a group's storage nor written to the events.
    pub fn take_unreferenced(&mut self) -> Vec<u64> {
        let mut ids = std::mem::take(&mut self.maybe_unreferenced);
        ids.sort_unstable();
        ids.dedup();
        ids.retain(|id| !self.counts.contains_key(id));
        ids
    }
}
