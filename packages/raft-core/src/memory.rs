//! The allocator: dlmalloc over a preallocated reserve. The WebAssembly memory grows only when the reserve is used up.
//!
//! Growing detaches the host's ArrayBuffer. Once any buffer has been detached, V8 adds a check to every typed array
//! access in that thread. The reserve uses no physical memory until it is touched.

use std::alloc::{GlobalAlloc, Layout};
use std::arch::wasm32;
use std::cell::UnsafeCell;
use std::ptr::{addr_of_mut, null_mut};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use dlmalloc::{Allocator, Dlmalloc};

const PAGE_BYTES: usize = 1 << 16;
/// Equals the node's default limit on the entries that its groups hold in this module.
const RESERVE_BYTES: usize = 128 << 20;

static mut RESERVE: [u64; RESERVE_BYTES / 8] = [0; RESERVE_BYTES / 8];
static RESERVE_TAKEN: AtomicUsize = AtomicUsize::new(0);

/// Returns the size of the memory without the part of the reserve that has never been allocated.
pub fn used_bytes() -> usize {
    wasm32::memory_size(0) * PAGE_BYTES - (RESERVE_BYTES - RESERVE_TAKEN.load(Relaxed))
}

/// The source from which dlmalloc gets its memory.
struct Pages;

unsafe impl Allocator for Pages {
    fn alloc(&self, size: usize) -> (*mut u8, usize, u32) {
        let taken = RESERVE_TAKEN.load(Relaxed);
        if size <= RESERVE_BYTES - taken {
            RESERVE_TAKEN.store(taken + size, Relaxed);
            return (unsafe { addr_of_mut!(RESERVE).cast::<u8>().add(taken) }, size, 0);
        }
        let pages = size / PAGE_BYTES;
        match wasm32::memory_grow(0, pages) {
            usize::MAX => (null_mut(), 0, 0),
            first => ((first * PAGE_BYTES) as *mut u8, pages * PAGE_BYTES, 0),
        }
    }

    // WebAssembly memory cannot be remapped or returned to the operating system.
    fn remap(&self, _: *mut u8, _: usize, _: usize, _: bool) -> *mut u8 {
        null_mut()
    }

    fn free_part(&self, _: *mut u8, _: usize, _: usize) -> bool {
        false
    }

    fn free(&self, _: *mut u8, _: usize) -> bool {
        false
    }

    fn can_release_part(&self, _: u32) -> bool {
        false
    }

    fn allocates_zeros(&self) -> bool {
        true
    }

    fn page_size(&self) -> usize {
        PAGE_BYTES
    }
}

struct Heap(UnsafeCell<Dlmalloc<Pages>>);

// The module has one thread.
unsafe impl Sync for Heap {}

#[global_allocator]
static HEAP: Heap = Heap(UnsafeCell::new(Dlmalloc::new_with_allocator(Pages)));

unsafe impl GlobalAlloc for Heap {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        (*self.0.get()).malloc(layout.size(), layout.align())
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        (*self.0.get()).free(at, layout.size(), layout.align())
    }

    unsafe fn realloc(&self, at: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        (*self.0.get()).realloc(at, layout.size(), layout.align(), size)
    }
}
