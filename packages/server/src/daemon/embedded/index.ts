/**
 * embedded: a node that runs inside another program, in a worker thread.
 *
 * There are two reasons for the thread. First, a node must stop immediately when a disk write or an assertion fails,
 * and a thread can be stopped without stopping the program. Second, a program that keeps its own event loop busy cannot
 * make a leader miss its heartbeats.
 *
 * Invariants
 * - The thread runs the same code as `sherd node`, with the same startup, locks, diagnostic log and shutdown.
 * - After `close` or a failed start, no thread, port or lock remains.
 * - A failure of the node is reported as an error. It never exits the program directly.
 * - A temporary node skips all syncs. It opens only a directory that was created for it, which no other node can open,
 *   and it never has peers.
 *
 * An embedded node does not handle the program's signals, and does not write to its standard output or standard error.
 */
export { type EmbeddedNode, type EmbeddedOptions, startNode } from "./start.ts";
