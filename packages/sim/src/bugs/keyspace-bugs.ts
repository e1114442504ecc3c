import { latin1, SlotSet } from "sherd/core/base";
import type { EngineBatch } from "sherd/core/env";
import { KEY_SCAN } from "sherd/core/execution/state-machine";
import { ListingScope } from "sherd/core/node";
import { ShardKeyViews } from "sherd/core/replication/replica";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** The row classes of the expiry indexes for keys and for hash fields (docs/formats/store.md). */
const KEY_EXPIRY_INDEX = 0x42;
const FIELD_EXPIRY_INDEX = 0x43;

const indexLoses = (rowClass: number): Sabotage => ({
  engine: (engine) =>
    replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        return replaceMethods<EngineBatch>(batch, {
          put(key, value) {
            if (key[6] !== rowClass) batch.put(key, value);
          },
        });
      },
    }),
});

/** Keys with a TTL are missing from the key expiry index, so they are never deleted. */
export const expiryIndexLost: Sabotage = indexLoses(KEY_EXPIRY_INDEX);
/** Hash fields with a TTL are missing from the field expiry index. */
export const fieldExpiryIndexLost: Sabotage = indexLoses(FIELD_EXPIRY_INDEX);

/** SCAN omits the last key of each page, and its cursor continues after that key. */
export const scanSkips: Sabotage = {
  node: (node) =>
    replaceMethods(node, {
      execute(request) {
        if (request.spec !== KEY_SCAN) return node.execute(request);
        return node.execute(
          replaceMethods(request, {
            complete(reply) {
              const items = reply.type === "array" ? reply.items.slice() : [];
              const keys = items.at(-1);
              if (reply.type !== "array" || keys?.type !== "array") return request.complete(reply);
              items[items.length - 1] = { ...keys, items: keys.items.slice(0, -1) };
              request.complete({ ...reply, items });
            },
          }),
        );
      },
    }),
};

/** On the cluster port, SCAN covers only the shards that the node leads at the time of each call. */
export const scanForgetsFormerSlots: Sabotage = patched(ListingScope, () => ({
  slots: () => new SlotSet(),
  slotsOfScan: () => new SlotSet(),
}));

/** KEYS and DBSIZE never notice that a shard has changed between their two rounds. */
export const momentUnchecked: Sabotage = patched(ShardKeyViews, ({ handle }) => ({
  handle(request, timesIn, done) {
    const unconditional = request.action === "open" ? { ...request, position: undefined } : request;
    handle.call(this, unconditional, timesIn, (reply, waits) =>
      done({ ...reply, position: 0, isLocked: false }, waits),
    );
  },
}));

export const keysMomentUnchecked: Bug = {
  name: "keys-moment-unchecked",
  what: "KEYS reads each shard at another moment, although keys are renamed between them",
  make: () => momentUnchecked,
  profile: "transactions",
  workloads: ["tokens"],
  commandNames: ["set"],
  startsNew: true,
  breaks: "KEYS sees one moment",
};

/** Only some write batches update the count of keys with a TTL. */
export const ttlCountStale: Sabotage = {
  engine: (engine, { world }) => {
    const random = world.random.stream("miscounted endings");
    return replaceMethods(engine, {
      batch() {
        const batch = engine.batch();
        return replaceMethods<EngineBatch>(batch, {
          put(key, value) {
            if (!latin1(key).endsWith("expiring") || random.chance(0.7)) batch.put(key, value);
          },
        });
      },
    });
  },
};
