import { expect, onTestFinished, test } from "vitest";
import { type Client, connect, Denied, jsonCodec } from "./index.ts";
import { OptionNames } from "./options.ts";
import { OK } from "./testing/fake-server.ts";
import { FakeStore } from "./testing/fake-store.ts";

const code = "SHERD_CLIENT_UNKNOWN_OPTION";

async function startStore(): Promise<FakeStore> {
  const store = await FakeStore.start();
  onTestFinished(() => store.stop());
  return store;
}

async function start(): Promise<[Client, FakeStore]> {
  const store = await startStore();
  const client = await connect(`sherd://${store.addresses[0]}`);
  onTestFinished(() => client.destroy());
  return [client, store];
}

test.each([
  [{ ttl: 60 }, 'has no option "ttl". Did you mean "ttlMs"?'],
  [{ singal: undefined }, 'has no option "singal". Did you mean "signal"?'],
  [{ tmeoutMs: 1 }, 'has no option "tmeoutMs". Did you mean "timeoutMs"?'],
  [{ color: 1 }, 'has no option "color".'],
  [60, "must be an object, but a number was given."],
])("the options %o are refused with the nearest known name", async (options, problem) => {
  const [client, store] = await start();
  const message = `PutOptions ${problem} The options are ttlMs, timeoutMs, signal.`;
  await expect(client.put("k", "v", options as never)).rejects.toMatchObject({ name: "TypeError", code, message });
  expect(store.commands).toEqual([]);
  await client.put("k", "v", null as never);
});

test("the compiler checks the names", () => {
  // @ts-expect-error A name is missing.
  void new OptionNames<{ a?: 1; b?: 1 }>("Options", { a: true });
  // @ts-expect-error A name is not in the type.
  void new OptionNames<{ a?: 1 }>("Options", { a: true, b: true });
});

type WithoutOptions =
  | "json"
  | "bloom"
  | "as"
  | "pendingCalls"
  | "waitForCapacity"
  | "close"
  | "destroy"
  | "waiting"
  | "room";
/** The arguments of each method. The last one has the options that it takes beside `signal`. */
type Calls<Target> = Record<Exclude<keyof Target, WithoutOptions | symbol>, readonly [...unknown[], object]>;
const call = { timeoutMs: 5_000 };
const put = { ...call, ttlMs: 5 };
const path = ["k", "$"] as const;

// biome-ignore format: a table
const CALLS: { client: Calls<Client>; json: Calls<Client["json"]>; bloom: Calls<Client["bloom"]> } = {
  client: {
    get: ["k", call], put: ["k", "v", put], delete: ["k", call], getMany: [["k"], call], putMany: [[["k", "v"]], put],
    deleteMany: [["k"], call], increment: ["k", 1, call], compareAndSet: ["k", null, "v", put], putIfAbsent: ["k", "v", put],
    timeToLive: ["k", call], expire: ["k", 5, call], transaction: [() => {}, call], publish: ["c", "m", call],
    scan: [{ ...call, prefix: "k", cursor: "0", pageKeys: 1 }], getStale: ["k", { ...call, ageMsMax: 1 }],
    command: [["PING"], { ...call, bytes: true }], subscribe: ["c", { patterns: true, onGap: () => {} }],
  },
  json: {
    get: ["k", call], getText: ["k", call], getMany: [["k"], call], query: [...path, call], merge: [...path, 1, call],
    set: [...path, 1, { ...call, onlyIf: "absent" }], setText: [...path, "1", { ...call, onlyIf: "absent" }],
    delete: [...path, call], clear: [...path, call], type: [...path, call], increment: [...path, 1, call],
    toggle: [...path, call], stringAppend: [...path, "a", call], stringLength: [...path, call],
    arrayAppend: [...path, [1], call], arrayInsert: [...path, 0, [1], call], arrayPop: [...path, 0, call],
    arrayTrim: [...path, 0, 1, call], arrayIndexOf: [...path, 1, call], arrayLength: [...path, call],
    objectKeys: [...path, call], objectLength: [...path, call],
  },
  bloom: {
    reserve: ["k", { ...call, capacity: 1, errorRate: 0.1, expansion: 2 }], add: ["k", "i", call], addMany: ["k", ["i"], call],
    mayContain: ["k", "i", call], mayContainMany: ["k", ["i"], call], count: ["k", call], info: ["k", call],
  },
};

test("every method refuses an unknown option before it sends anything, and accepts its own", async () => {
  const [client, store] = await start();
  const targets = { client, json: client.json, bloom: client.bloom };
  const runAll = async (extra: object, change = (arg: unknown) => arg): Promise<Map<string, unknown>> => {
    const codes = new Map<string, unknown>();
    for (const [group, target] of Object.entries(targets)) {
      for (const [name, args] of Object.entries(CALLS[group as keyof typeof CALLS])) {
        const run = async () =>
          Reflect.get(target, name).call(target, ...args.slice(0, -1).map(change), {
            ...(args.at(-1) as object),
            ...extra,
          });
        codes.set(
          `${group}.${name}`,
          await run().then(
            () => "done",
            (error) => error.code,
          ),
        );
      }
    }
    return codes;
  };
  expect([...(await runAll({ bogus: 1 }))].filter(([, found]) => found !== code)).toEqual([]);
  const withoutItems = await runAll({ bogus: 1 }, (arg) => (Array.isArray(arg) ? [] : arg));
  expect([...withoutItems].filter(([, found]) => found !== code)).toEqual([]);
  const buffered = client.transaction((transaction) => transaction.put("k", "v", { ex: 5 } as never));
  await expect(buffered).rejects.toThrow('Did you mean "ttlMs"?');
  await expect(client.as(jsonCodec()).get("k", { ttlMs: 5 } as never)).rejects.toThrow(TypeError);
  expect(store.commands).toEqual([]);
  const accepted = await runAll({ signal: new AbortController().signal });
  expect([...accepted].filter(([, found]) => found === code || found === undefined)).toEqual([]);
});

test("connect checks its own options before it connects", async () => {
  const store = await startStore();
  const { addresses } = store;
  await expect(connect({ addresses, db: 1 } as never)).rejects.toThrow('Did you mean "database"?');
  await expect(connect(`sherd://${addresses[0]}`, { ssl: {} } as never)).rejects.toThrow('"tls"?');
  await expect(connect({ addresses, hooks: { oncall() {} } } as never)).rejects.toThrow('"onCall"?');
  expect(store.nodes[0]?.accepted).toBe(0);
});

test("options add to a URL and take precedence, unless they are undefined", async () => {
  const store = await startStore();
  store.fault = ([name]) => (name === "AUTH" || name === "SELECT" ? OK : undefined);
  const url = new URL(`redis://app:old@${store.addresses[0]}/3`);
  await using client = await connect(url, { username: undefined, password: "new", codec: jsonCodec<number[]>() });
  await client.put("k", [1]);
  expect([...store.commands.slice(0, 2), store.values.get("k")]).toEqual(["AUTH app new", "SELECT 3", "[1]"]);
});

test.each([
  [":wrong@", "WRONGPASS invalid username-password pair", true],
  ["", "NOAUTH Authentication required.", true],
  [":right@", "ERR max number of clients reached", false],
])("connect with %j and the reply %s keeps its code, and says if it was denied", async (login, reply, isDenied) => {
  const store = await startStore();
  store.fault = () => `-${reply}\r\n`;
  const error = await connect(`sherd://${login}${store.addresses[0]}`).catch((thrown) => thrown);
  expect([error.code, error.cause instanceof Denied]).toEqual(["SHERD_CLIENT_NO_SLOTS", isDenied]);
});
