import type { User } from "../../execution/acl/index.ts";
import type { RdbTarget } from "../../rdb/index.ts";

/** A connection to another server, for MIGRATE. */
export interface RemoteServer {
  /** Sends a command that replies with a status or an error. `done` is called once, and never synchronously. */
  call(command: readonly Uint8Array[], done: (result: RemoteResult) => void): void;
  close(): void;
}

/** `refused` is an error reply. `lost` means that there is no reply, so the command may have run. */
export type RemoteResult = { readonly status: "done" } | { readonly status: "refused" | "lost"; readonly text: string };

/** The request to write an RDB file of the whole cluster, for SYNC. */
export interface RdbJob {
  /** The export runs with the permissions of this user. */
  readonly user: User | undefined;
  readonly target: RdbTarget;
  /** The client's socket. The export pauses while `pendingBytes` is high. */
  readonly output: { write(bytes: Uint8Array): void; readonly pendingBytes: number };
  /** Called once, and never synchronously. `failure` is undefined if the file is complete. */
  done(failure: string | undefined): void;
}

/** The I/O with which a node sends data to other programs. */
export interface Transfers {
  /** `timeoutMs` limits the time to connect, and the wait for each reply. */
  connect(host: string, port: number, timeoutMs: number): RemoteServer;
  /** Returns a function that cancels the job. */
  exportRdb(job: RdbJob): () => void;
}
