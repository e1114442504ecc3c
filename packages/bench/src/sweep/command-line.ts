/** The command line. Valkey does the nearest thing that it has: it saves or loads an RDB file, or both. */
import { execFile } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { HOST } from "../redis/load.ts";
import { manyKeys } from "./bulk.ts";
import { type Case, commandOf } from "./case.ts";
import { Sherd, type Valkey } from "./systems.ts";

/** The kernel counts the CPU time of ended processes in steps of 10 ms, so short ones are repeated. */
const SHORT_RUNS = 5;
const SAVE = "SAVE";
const LOAD = "DEBUG RELOAD NOSAVE";

const run = promisify(execFile);
const addressOf = ({ port }: { readonly port: number }): string => `${HOST}:${port}`;
const runSherd = (sherd: Sherd, ...args: string[]): Promise<unknown> =>
  run(process.execPath, [sherd.cli, ...args, args[0] === "copy" ? "--to" : "--url", addressOf(sherd)]);
const newPath = ({ directory }: Sherd, name: string): string => join(mkdtempSync(join(directory, "file-")), name);

const keyCase = (...args: string[]): Case => ({
  via: "cli",
  input: "small",
  name: args.join(" "),
  data: (system) => system.send([commandOf("SET key value")]),
  rounds: 1,
  uses: SHORT_RUNS,
  prepare: (system) =>
    Promise.resolve(async () => {
      for (let runs = 0; runs < SHORT_RUNS; runs += 1)
        await (system instanceof Sherd
          ? runSherd(system, ...args)
          : run("redis-cli", ["-p", `${system.port}`, ...args]));
    }),
});

/** `argsOf` prepares the transfer, and returns its arguments. Each transfer leaves the same keys behind. */
const transferCase = (name: string, onValkey: string[], argsOf: (sherd: Sherd) => Promise<string[]>): Case => ({
  via: "cli",
  input: "bulk",
  name,
  data: manyKeys,
  rounds: 1,
  uses: 1,
  async prepare(system) {
    if (system instanceof Sherd) {
      const args = await argsOf(system);
      return () => runSherd(system, ...args);
    }
    await system.send([[SAVE]]);
    return () => system.send(onValkey.map((line) => commandOf(line)));
  },
});

/** Returns the cases that write all keys to a new path, and that load them from there into an empty store. */
function roundTrip(write: string, read: string, file: string, ...options: string[]): Case[] {
  const written = new Map<Sherd, string>();
  const writing = (sherd: Sherd): Promise<string[]> => {
    const path = newPath(sherd, file);
    written.set(sherd, path);
    return Promise.resolve([write, path, ...options]);
  };
  const reading = async (sherd: Sherd): Promise<string[]> => {
    if (!written.has(sherd)) await runSherd(sherd, ...(await writing(sherd)));
    await sherd.send([["FLUSHALL"]]);
    return [read, written.get(sherd) as string];
  };
  return [transferCase(`${write} ${file}`, [SAVE], writing), transferCase(`${read} ${file}`, [LOAD], reading)];
}

/** `source` is the Valkey from which `sherd copy` reads. */
export const commandLineCases = (source: Valkey): Case[] => [
  keyCase("set", "key", "value"),
  keyCase("get", "key"),
  ...roundTrip("export", "import", "keys.jsonl"),
  ...roundTrip("export", "import", "keys.rdb", "--format", "rdb"),
  ...roundTrip("backup", "restore", "backups"),
  transferCase("copy from Valkey", [SAVE, LOAD], async (sherd) => {
    for (const system of [sherd, source]) await system.send([["FLUSHALL"]]);
    await manyKeys(source);
    return ["copy", "--from", addressOf(source)];
  }),
];
