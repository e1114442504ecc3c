//! Wraps TiKV's raft-rs in one WebAssembly export, `exec(commands) -> events`, which drives all Raft groups of a node.
//! Commands and events are little-endian bytes, described in `docs/formats/raft-core.md`. The caller, called the host
//! here, is `packages/server/src/core/raft`.
//!
//! The module is deterministic. Its only inputs are commands (such as ticks, messages and write completions), and its
//! only imports are `random` and `log`.
//!
//! A panic becomes a WebAssembly trap, which stops the node. A message from a peer must therefore never cause a panic
//! (see `inbound.rs`). A bug in the host, such as a gap in the entries, causes a panic on purpose.
//!
//! "Thesis" in this crate refers to Diego Ongaro's "Consensus: Bridging Theory and Practice".

mod catch_up;
mod commands;
mod config;
mod group;
mod guards;
mod history;
mod host;
mod inbound;
mod memory;
mod node;
mod output;
mod payloads;
mod storage;
mod wire;

use std::cell::RefCell;

use config::Settings;
use node::Node;

/// The input and output buffers shrink to this size after use, so that one huge `exec` does not hold memory for ever.
const BUFFER_BYTES_RETAINED: usize = 1 << 20;

struct Core {
    node: Node,
    input: Vec<u8>,
    output: Vec<u8>,
}

thread_local! {
    static CORE: RefCell<Option<Core>> = RefCell::new(None);
}

fn with_core<T>(run: impl FnOnce(&mut Core) -> T) -> T {
    CORE.with(|core| run(core.borrow_mut().as_mut().expect("configure is called before any other export")))
}

/// The host must call this once, before any other export.
#[no_mangle]
#[allow(clippy::too_many_arguments)]
pub extern "C" fn configure(
    election_ticks: u32,
    heartbeat_ticks: u32,
    message_bytes_max: u32,
    inflight_messages_max: u32,
    uncommitted_bytes_max: u32,
    committed_bytes_max: u32,
    node_bytes_max: u32,
) {
    host::install();
    let settings = Settings {
        election_ticks: election_ticks as usize,
        heartbeat_ticks: heartbeat_ticks as usize,
        message_bytes_max: u64::from(message_bytes_max),
        inflight_messages_max: inflight_messages_max as usize,
        uncommitted_bytes_max: u64::from(uncommitted_bytes_max),
        committed_bytes_max: u64::from(committed_bytes_max),
        node_bytes_max: node_bytes_max as usize,
    };
    let core = Core { node: Node::new(settings), input: Vec::new(), output: Vec::new() };
    CORE.with(|slot| *slot.borrow_mut() = Some(core));
}

/// Returns the address at which the host writes `len` bytes of commands before it calls `exec(len)`. The call may grow
/// the memory, which invalidates the host's views of it.
#[no_mangle]
pub extern "C" fn input(len: u32) -> *mut u8 {
    with_core(|core| {
        core.input.resize(len as usize, 0);
        core.input.as_mut_ptr()
    })
}

/// Runs the commands in the input buffer. Returns the length of the events, which the host reads at `output()`.
#[no_mangle]
pub extern "C" fn exec(len: u32) -> u32 {
    with_core(|core| {
        let mut input = std::mem::take(&mut core.input);
        core.output.clear();
        core.output.shrink_to(BUFFER_BYTES_RETAINED);
        core.node.exec(&input[..len as usize], &mut core.output);
        input.clear();
        input.shrink_to(BUFFER_BYTES_RETAINED);
        core.input = input;
        core.output.len() as u32
    })
}

/// Writes the replication progress of a group's members to `output()` and returns its length. The output is empty
/// unless this replica is the leader.
#[no_mangle]
pub extern "C" fn progress(group: u32) -> u32 {
    with_core(|core| {
        core.output.clear();
        core.node.progress(group, &mut core.output);
        core.output.len() as u32
    })
}

/// Returns the address of the output, which is valid until the next call of any export.
#[no_mangle]
pub extern "C" fn output() -> *const u8 {
    with_core(|core| core.output.as_ptr())
}

/// Returns the peak memory use of the module in bytes.
#[no_mangle]
pub extern "C" fn used() -> u32 {
    memory::used_bytes() as u32
}
