import { assert, coverageProbe, type GroupId, withDatabaseNumber, withMultiSlotFlag } from "../../base/index.ts";
import {
  areUnchanged,
  type CommandSpec,
  decodeObservation,
  integer,
  NIL,
  needsCoordinator,
  type Observation,
  observing,
  type Reply,
  slotOfKey,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type KeyspaceClient, ReplyReservation } from "../keyspace/index.ts";
import { inKeyOrder, type Parts, type Replies, sendParts } from "./split-command.ts";

/** If the keys change during this many attempts, the coordinator runs the read instead, which locks them. */
const ATTEMPTS_MAX = 2;

/** An MGET, EXISTS or TOUCH whose keys are in several shards. */
export interface SplitRead {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly parts: Parts;
}

/**
 * Reads keys of several shards atomically, without locks and without a log entry. The technique is optimistic
 * validation in two rounds. First, every shard reads its keys. When all have replied, every shard confirms that its
 * keys have not changed. If so, all keys had those values at the moment between the two rounds.
 *
 * The read cannot see half of a cross-shard transaction. A shard that has not applied the transaction yet still holds
 * its locks, and a read of a locked key waits until the transaction has been applied.
 */
export function readAtomically(
  read: SplitRead,
  client: KeyspaceClient,
  node: NodeApi,
  complete: (reply: Reply) => void,
): void {
  const { parts } = read;
  const { ownerChanges } = node;
  const reservation = new ReplyReservation(node.admission.replies);
  const hasValues = read.spec.name === "mget";
  const observe = (spec: CommandSpec, then: (observations: ReadonlyMap<GroupId, Observation>) => void): void =>
    sendParts(spec, parts, client, node, reservation, (result) => {
      // The two rounds are compared by positions in a shard's log. If slots have moved, the rounds may have gone to
      // different shards, so the coordinator runs the read.
      if (!("type" in result) && node.ownerChanges === ownerChanges) return then(decodeAll(result));
      reservation.release();
      if ("type" in result && !needsCoordinator(result)) complete(result);
      else coordinate(read, client, node, complete);
    });
  const attempt = (number: number): void =>
    observe(hasValues ? observing.values : observing.exists, (first) =>
      observe(observing.confirm, (second) => {
        reservation.release();
        if ([...first].every(([group, seen]) => areUnchanged(seen, second.get(group) as Observation))) {
          return complete(hasValues ? joinValues(parts, first) : joinCounts(first));
        }
        node.atomicReads.conflicts += 1;
        coverageProbe("atomic read: a key has changed");
        if (number < ATTEMPTS_MAX) attempt(number + 1);
        else coordinate(read, client, node, complete);
      }),
    );
  node.atomicReads.reads += 1;
  attempt(1);
}

function decodeAll(replies: Replies): Map<GroupId, Observation> {
  const observations = new Map<GroupId, Observation>();
  for (const [group, reply] of replies) {
    const observation = decodeObservation(reply);
    assert(observation !== undefined, "a shard replies with an observation or an error");
    observations.set(group, observation);
  }
  return observations;
}

const joinValues = (parts: Parts, observations: ReadonlyMap<GroupId, Observation>): Reply =>
  inKeyOrder(parts, new Map([...observations].map(([group, { values = NIL }]) => [group, values])));

const joinCounts = (observations: ReadonlyMap<GroupId, Observation>): Reply =>
  integer([...observations.values()].reduce((sum, { existing }) => sum + existing, 0));

function coordinate(
  { spec, args }: SplitRead,
  { database = 0 }: KeyspaceClient,
  node: NodeApi,
  complete: (reply: Reply) => void,
): void {
  coverageProbe("atomic read: goes to the coordinator");
  const slot = withDatabaseNumber(database, withMultiSlotFlag(slotOfKey(args[0] as Uint8Array)));
  node.coordinate({ spec, args, slot, redirect: false, allowStale: false, complete });
}
