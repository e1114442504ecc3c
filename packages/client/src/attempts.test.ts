import { afterEach, describe, expect, test } from "vitest";
import { sendToAnyNode } from "./any-node.ts";
import type { CommandResult, ResultHandler } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { type Client, connect } from "./index.ts";
import { RespError } from "./protocol/index.ts";
import { FakeStore } from "./testing/fake-store.ts";

const MAY_TAKE_EFFECT = ["lost after", "INDETERMINATE", "SESSIONACKED"];
const ENDINGS = [...MAY_TAKE_EFFECT, "CLUSTERDOWN", "MOVED", "SESSIONUNKNOWN", "NOPERM", "ERR"];
const PAIRS = ENDINGS.flatMap((first) => ENDINGS.map((second) => [first, second]));
const SLOT_OF_K = 7629;

const isInDoubt = (endings: readonly string[]): boolean => endings.some((ending) => MAY_TAKE_EFFECT.includes(ending));

let store: FakeStore | undefined;
let client: Client | undefined;

afterEach(async () => {
  client?.destroy();
  await store?.stop();
  [client, store] = [undefined, undefined];
});

describe.each(["with", "without"])("a write %s a session", (mode) => {
  test.each(PAIRS)("%s, then %s", async (...endings) => {
    store = await FakeStore.start();
    store.plain = mode === "without";
    const made: string[] = [];
    const identities: string[] = [];
    store.fault = (args, { port }) => {
      if (!args.includes("INCRBY")) return undefined;
      const ending = endings[made.length] ?? "ERR";
      made.push(ending);
      if (isInDoubt(made)) identities.push(mode === "with" ? args.slice(1, 3).join() : String(made.length));
      return ending === "lost after" ? ending : `-${ending} ${SLOT_OF_K} 127.0.0.1:${port}\r\n`;
    };
    client = await connect({ addresses: store.addresses });
    const error = await client.increment("k").catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ mayHaveHappened: isInDoubt(made) });
    // Once the write is in doubt, it is repeated only with the same session and sequence number.
    expect(new Set(identities).size).toBeLessThanOrEqual(1);
  });
});

test.each(PAIRS)("a write without keys: %s, then %s", async (...endings) => {
  const made: string[] = [];
  const resultOf = (ending: string): CommandResult =>
    ending === "lost after" ? new ClientError("SHERD_CLIENT_LOST", "unknown", "lost") : new RespError(`${ending} no`);
  const send = (_: unknown, done: ResultHandler): void => {
    const ending = endings[made.length] ?? "ERR";
    made.push(ending);
    done(resultOf(ending));
  };
  const requests = { timeoutMs: 10_000, router: { routes: { viaOtherNode: () => ({ host: "fake", port: 1, send }) } } };
  const request = { args: ["FLUSHALL"], retrySafe: false, wholeCluster: false };
  const error = await sendToAnyNode(requests as never, request, {}).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ mayHaveHappened: isInDoubt(made) });
  expect(isInDoubt(made.slice(0, -1))).toBe(false);
});

test.each(["LOADING", "NOPERM"])("%s for ASKING does not hide that the write after it has run", async (kind) => {
  store = await FakeStore.start();
  store.plain = true;
  let writes = 0;
  store.fault = ([name], { port }) => {
    if (name === "ASKING") return `-${kind} no\r\n`;
    return name === "INCRBY" && writes++ === 0 ? `-ASK ${SLOT_OF_K} 127.0.0.1:${port}\r\n` : undefined;
  };
  client = await connect({ addresses: store.addresses });
  expect(await client.increment("k")).toBe(1);
});

test("a rejected MULTI does not hide the unknown outcome of the write after it", async () => {
  store = await FakeStore.start();
  store.plain = true;
  const errors: Record<string, string> = { MULTI: "NOPERM", INCRBY: "INDETERMINATE", EXEC: "ERR" };
  store.fault = ([name = ""]) => errors[name] && `-${errors[name]} no\r\n`;
  client = await connect({ addresses: store.addresses });
  const result = client.transaction((transaction) => transaction.increment("k"));
  await expect(result).rejects.toMatchObject({ mayHaveHappened: true });
});
