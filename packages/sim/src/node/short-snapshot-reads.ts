import type { Engine } from "sherd/core/env";
import { replaceMethods } from "./observed-raft.ts";

/** Wraps an engine so that its snapshots return only a few rows per read, and copying one takes many reads. */
export const withShortSnapshotReads = (engine: Engine, rowsMax: number): Engine =>
  replaceMethods(engine, {
    snapshot() {
      const snapshot = engine.snapshot();
      return {
        range: (options, done) => snapshot.range({ ...options, rowsMax: Math.min(options.rowsMax, rowsMax) }, done),
        readPacked: (options, done) =>
          snapshot.readPacked({ ...options, rowsMax: Math.min(options.rowsMax, rowsMax) }, done),
        close: () => snapshot.close(),
      };
    },
  });
