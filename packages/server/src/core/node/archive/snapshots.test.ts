import { expect, test } from "vitest";
import { index, nodeId } from "../../base/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { SNAPSHOT_LOST } from "../../execution/state-machine/index.ts";
import {
  FULL_DISK_WRITTEN_BYTES_MAX,
  PINNED_SNAPSHOTS_MAX,
  type Replica,
  SNAPSHOT_LEASE_MS,
} from "../../replication/replica/index.ts";
import { UniqueNumbers } from "../unique-numbers.ts";
import { ArchiveSnapshots } from "./snapshots.ts";

const SELF = nodeId("a".repeat(40));

/** Opens a snapshot, and asks for a chunk that the store never delivers. */
function reading() {
  const state = { diskFull: false, engineWrittenBytes: 0, closed: 0, replies: [] as Reply[] };
  const close = (): void => {
    state.closed += 1;
  };
  const reader = {
    applied: index(7),
    isLost: false,
    next: () => undefined,
    seek: () => undefined,
    bytesBefore: () => 0,
    estimateBytes: () => undefined,
    close,
  };
  const replica = {
    serves: true,
    keyspace: {},
    stateMachine: {},
    transfers: { flushPositionAt: () => ({ index: 7, term: 2 }) },
  };
  const snapshots = new ArchiveSnapshots({
    self: SELF,
    env: { monotonicMs: () => 0, log: () => undefined },
    store: { stats: state, openSnapshot: (_keyspace, done) => done(reader) },
    eligibility: state,
    archiveLeases: { onBaseRead() {} },
    numbers: new UniqueNumbers(0),
  });
  const open = (): void => snapshots.open(replica as unknown as Replica, () => undefined);
  open();
  snapshots.chunk(`${SELF}-1`, 0, (reply) => state.replies.push(reply));
  return { state, reader, replica, snapshots, open };
}

test.each<[string, (world: ReturnType<typeof reading>) => unknown]>([
  ["its lease ends", ({ snapshots }) => snapshots.tick(SNAPSHOT_LEASE_MS)],
  ["too many are open", ({ open }) => Array.from({ length: PINNED_SNAPSHOTS_MAX }, open)],
  ["its rows are corrupt", ({ reader }) => Object.assign(reader, { isLost: true })],
  ["its rows are replaced", ({ replica }) => Object.assign(replica, { keyspace: {} })],
  ["its replica stops", ({ replica }) => Object.assign(replica, { serves: false })],
  ["it fills the disk", ({ state }) => Object.assign(state, { engineWrittenBytes: FULL_DISK_WRITTEN_BYTES_MAX + 1 })],
])("a snapshot is closed, and its reader is told, when %s", (_name, happen) => {
  const world = reading();
  world.state.diskFull = true;
  world.snapshots.tick(1);
  expect(world.state).toMatchObject({ closed: 0, replies: [] });
  happen(world);
  world.snapshots.tick(2);
  expect(world.state).toMatchObject({ closed: 1, replies: [{ kind: SNAPSHOT_LOST }] });
});
