/**
 * An import of a command file has the result of running its commands, or refuses them. The commands are all forms of
 * each write in the command table, also with an unknown option, on keys that are missing, lasting or expiring.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeCommand, RespConnection, RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { allCommands } from "../../packages/server/src/core/execution/commands/index.ts";
import { encodeValue } from "../../packages/server/src/core/rdb/index.ts";
import { Store, textOf } from "../../packages/server/src/transfer/data/index.ts";
import type { Monitor } from "../../packages/server/src/transfer/driver/index.ts";
import { importFile } from "../../packages/server/src/transfer/jobs/import.ts";
import { TtlHolder } from "../../packages/server/src/transfer/replay/held-ttls.ts";
import { Translator } from "../../packages/server/src/transfer/replay/translator.ts";
import { TestCluster } from "../harness/cluster.ts";
import { formsOf } from "../harness/command-forms.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { REDIS_PROGRAMS, startRedis } from "../harness/redis.ts";

type Words = readonly (string | Uint8Array)[];

const HOUR_MS = 3_600_000;
const START_MS = Date.now();
/** These are not commands on named keys. The other tests of this file and `translator.test.ts` have their options. */
const OTHERS = /^(flush|swapdb|migrate|sherd\.|ft\.|eval|fcall|function|script|exec)/;

const SETUPS: Readonly<Record<string, readonly string[]>> = {
  hash: ["HSET @ a 1 b 2"],
  list: ["RPUSH @ 1 a 1"],
  set: ["SADD @ a"],
  "sorted-set": ["ZADD @ 2 a 3 b"],
  geo: ["GEOADD @ 1.001 1 a"],
  stream: ["XADD @ 1-0 a 1", "XADD @ 2-0 a 1", "XGROUP CREATE @ a 0", "XREADGROUP GROUP a a COUNT 1 STREAMS @ >"],
  hyperloglog: ["PFADD @ b"],
  json: ["JSON.SET @ $ [1]"],
  bloom: ["BF.ADD @ b"],
};
const PAYLOAD = encodeValue({ type: "string", length: 1, pieces: [Buffer.from("r")] }, "any");

function valueOf(word: string, key: string, hours: number): string | Uint8Array {
  if (!/[a-z]/.test(word)) return word;
  if (/^(key|source|sourcekey)$/.test(word)) return key;
  if (/^(destination|destkey|newkey)$/.test(word)) return `${key}:other`;
  if (word === "value" && key.includes("JSON")) return '"v"';
  if (word === "serialized-value") return PAYLOAD;
  if (word.endsWith("seconds")) {
    const ms = hours * HOUR_MS + (word.startsWith("unix") ? START_MS : 0);
    return String(word.endsWith("milliseconds") ? ms : Math.floor(ms / 1_000));
  }
  const values = {
    path: "$",
    encoding: "u8",
    digest: "0".repeat(16),
    ttl: "0",
    min: "(1",
    max: "(3",
    "last-id": "9",
    "entries-added": "9",
    "min-idle-time": "0",
    db: "1",
    error_rate: "0.1",
  };
  return values[word as keyof typeof values] ?? (/^(field|member|group|consumer|pivot)$/.test(word) ? "a" : "1");
}

/** Each trial has its own keys. Its last command is the one under test. */
function trialsOf(isKnown: (name: string) => boolean): Words[][] {
  const trials: Words[][] = [];
  for (const { name, family, syntax, flags } of allCommands.flatMap((spec) => spec.subcommands ?? spec)) {
    if (!flags.includes("write") || OTHERS.test(name) || !isKnown(name)) continue;
    const setup = SETUPS[family] ?? (name === "sort" ? ["RPUSH @ 2 1"] : ["SET @ 1"]);
    const expiring = [...setup, `PEXPIREAT @ ${START_MS + 20 * HOUR_MS}`];
    if (family === "hash") expiring.push(`HPEXPIREAT @ ${START_MS + 20 * HOUR_MS} FIELDS 1 a`);
    const isTimed = /seconds/.test(syntax);
    const states = isTimed ? [[], setup, expiring, expiring] : syntax.includes(" timeout") ? [setup] : [[], setup];
    const forms = formsOf(syntax);
    const add = (form: readonly string[], state: readonly string[], hours: number): void => {
      const key = `{k}${trials.length}:${form.join("_")}`;
      const lines = state.map((line) => line.split(" ").map((word) => (word === "@" ? key : word)));
      trials.push([...lines, form.map((word) => valueOf(word, key, hours))]);
    };
    for (const form of forms) for (const [at, state] of states.entries()) add(form, state, at === 3 ? 30 : 10);
    for (const form of new Set([forms[0], forms.at(-1)])) add([...(form as string[]), "UNKNOWN"], setup, 10);
  }
  return trials;
}

const monitor: Monitor = { notify() {}, warn() {}, startProgress: () => ({ update() {}, stop() {} }) };

async function connect(port: number) {
  const address = { host: "127.0.0.1", port };
  const server = await RespConnection.open({ ...address, inflightMax: 100_000 });
  const store = await Store.open(address, { timeoutMs: 60_000, notify() {} });
  onTestFinished(() => {
    server.destroy();
    store.destroy();
  });
  const importing = (commands: readonly Words[], skipsUnsupported = false) => {
    const path = join(newDirectory(), "commands");
    writeFileSync(path, Buffer.concat(commands.map(encodeCommand)));
    return importFile(path, { store, existing: "replace", users: false, skipsUnsupported, monitor });
  };
  return { server, importing };
}

/** Times and generated ids depend on the moment of the run, so they are rounded to hours. */
async function stateOf(port: number, server: RespConnection): Promise<unknown> {
  const modules = ((await ask(server, "KEYS *")) as string[]).filter((key) => /:(JSON|BF)\./.test(key));
  const dumps = await Promise.all(modules.map(async (key) => [key, textOf(await server.call(["DUMP", key]))]));
  await Promise.all(modules.map((key) => server.call(["DEL", key])));
  const text = JSON.stringify({ ...(await contentsOf(port, [0, 1])), ...Object.fromEntries(dumps) });
  return JSON.parse(
    text.replaceAll(/\b\d{13}\b/g, (ms) => String(Math.round((Number(ms) - START_MS) / HOUR_MS) + 1e6)),
  );
}

/** A log may have a LIMIT after an exact threshold, and a KEEPREF that Valkey does not know. Neither has an effect. */
function asSentByClient(command: Words): Words {
  if (command[0] !== "XADD" && command[0] !== "XTRIM") return command;
  const isLimit = (at: number): boolean => command.includes("=") && command[at] === "LIMIT";
  return command.filter((word, at) => word !== "KEEPREF" && !isLimit(at) && !isLimit(at - 1));
}

/** Returns the commands and options that the server has never accepted. */
async function expectResultOfRunning(port: number): Promise<string[]> {
  const { server, importing } = await connect(port);
  const known = new Set((await ask(server, "COMMAND LIST")) as string[]);
  const commands = trialsOf((name) => known.has(name)).flat();
  const replies = await Promise.all(commands.map((command) => server.call(asSentByClient(command))));
  const expected = await stateOf(port, server);
  await ask(server, "FLUSHALL");
  await importing(commands, true);
  expect(await stateOf(port, server)).toEqual(expected);

  // Skipping a command that has no effect would also give that result.
  const translator = new Translator({ only: undefined }, new TtlHolder(), 0);
  const refused = new Set<string>();
  for (const [at, command] of commands.entries()) {
    const { kind } = await translator.next({ words: command.map((word) => Buffer.from(word)), end: 0 });
    if (kind !== "command" && !(replies[at] instanceof RespError)) refused.add(command.map(textOf).join(" "));
  }
  expect([...refused]).toEqual([]);
  const optionsOf = (command: Words): string[] =>
    command
      .map((word) => `${textOf(command[0])} ${textOf(word)}`)
      .filter((text) => /^\S+ (?!UNKNOWN)[A-Z][A-Z1.-]+$/.test(text));
  const accepted = new Set(commands.filter((_, at) => !(replies[at] instanceof RespError)).flatMap(optionsOf));
  return [...new Set(commands.flatMap(optionsOf))].filter((option) => !accepted.has(option));
}

const library = (result: number): string =>
  `#!lua name=lib\nredis.register_function('f', function() return ${result} end)`;

async function expectNothingReplaced(port: number): Promise<void> {
  const { server, importing } = await connect(port);
  await ask(server, "FLUSHALL");
  await ask(server, "SET own 1");
  await expect(importing([["SET", "own", "2", "NX"]])).rejects.toThrow("must be empty");
  await ask(server, "DEL own");
  const load = (result: number, ...options: string[]) => ["FUNCTION", "LOAD", ...options, library(result)];
  expect(await importing([load(1), load(1), load(2, "REPLACE")])).toMatchObject({ omissions: 0 });
  expect(await importing([load(3), load(4, "UNKNOWN")], true)).toMatchObject({ omissions: 2 });
  expect(await ask(server, "FCALL f 0")).toBe(2);
}

test("into sherd, which suspends expiry", async () => {
  const { respPort } = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode;
  // The trials have no valid chunk of a filter, and no polygon.
  expect(await expectResultOfRunning(respPort)).toEqual(["BF.LOADCHUNK BF.LOADCHUNK", "GEOSEARCHSTORE BYPOLYGON"]);
  await expectNothingReplaced(respPort);
  const { server, importing } = await connect(respPort);
  const lines = ["FT.CREATE i SCHEMA a TAG", "FT.CREATE i SCHEMA b TAG", "FT.CREATE j SCHEMA c TAG"];
  const commands = [...lines, "FT.ALIASADD live i", "FT.ALIASADD live j"].map((line) => line.split(" "));
  expect(await importing(commands, true)).toMatchObject({ omissions: 2 });
  expect(String(await ask(server, "FT.INFO live"))).toContain("identifier,a");
}, 180_000);

test.runIf(REDIS_PROGRAMS.includes("valkey-server"))(
  "into Valkey, where expiry times are held",
  async () => {
    const { port } = await startRedis("valkey-server");
    await expectResultOfRunning(port);
    await expectNothingReplaced(port);
    // The distant time is not held, so it is stored as an earlier one than the near time.
    const [near, distant] = [`${START_MS + HOUR_MS}`, `${2 ** 43}`];
    const { server, importing } = await connect(port);
    await ask(server, "FLUSHALL");
    const commandsFor = (key: string): Words[] => [
      ["SET", key, "v", "PXAT", distant],
      ["PEXPIREAT", key, near, key],
    ];
    await importing(["LT", "GT"].flatMap(commandsFor));
    const times = [await ask(server, "PEXPIRETIME LT"), await ask(server, "PEXPIRETIME GT")];
    expect(times.map(String)).toEqual([near, distant]);
  },
  180_000,
);
