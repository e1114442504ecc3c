import { type Case, SCRIPTS, SETUP, VALUES, valueKindOf } from "../../examples/index.ts";
import { ProxiedSite, ProxyScenario, type TestClient } from "../../testing/proxy-scenario.ts";
import { SHORT_WINDOWS, ZONE_SETUP } from "../../testing/zone-scenario.ts";

export type Route = "directly" | "through the proxy";
type Pipeline = (readonly string[])[];

const CALLERS = 100;
const OPERATIONS = 200;
/** One operation in this many is the case. */
const EVERY = 10;
const SESSIONS = 500;
/** A node and a proxy route a script differently once they have seen it this often. */
const SCRIPT_RUNS = 110;
/** A connection begins with few reads in flight, until it has seen that their replies are small. */
const FIRST_COMMANDS = [...Array.from({ length: 20 }, () => "GET session:0"), "EXPIRE session:0 3600"];

/** Leaders stay where they are, so that a case does not depend on the traffic of those before it. */
const SIZES = { store: { cacheBytesMax: 64 * 1024 * 1024 }, traffic: { ...SHORT_WINDOWS, windowMs: 1e9 } };

/** Reads or renews a session. The multiplier scatters the keys and the two commands. */
function plainOperation(at: number): Pipeline {
  const mixed = Math.imul(at + 1, 0x9e3779b1) >>> 16;
  const key = `session:${mixed % SESSIONS}`;
  return [(mixed & 0x400) === 0 ? ["GET", key] : ["EXPIRE", key, "3600"]];
}

function checked(replies: string[]): string[] {
  const error = replies.find((reply) => /(^|[ [])-[A-Z]{3}/.test(reply));
  if (error !== undefined) throw new Error(`a command has failed: ${error}`);
  return replies;
}

/**
 * A cluster with the preset and a proxy. A round trip between nodes and a sync each take 1 ms, and computing takes no
 * time, so the duration of a load is the number of its waits. The caller must install `ZONE_TIMING` first.
 */
export class SharedConnections {
  readonly #run: ProxyScenario;
  /** Creates the values, on a connection that is not measured. */
  readonly #loader: TestClient;
  /** What the words of a case that begin with `$` stand for. */
  readonly #words: Readonly<Record<string, string>>;
  #uses = 0;

  constructor(shards: number) {
    const run = new ProxyScenario(new ProxiedSite(shards, {}, undefined, SIZES, ZONE_SETUP), {}, 6_000);
    this.#run = run;
    this.#loader = run.site.direct(run.node);
    const ask = (...command: string[]): string => checked(this.#loader.ask(command))[0]!;
    checked(this.#loader.ask(...Array.from({ length: SESSIONS }, (_, at) => `SET session:${at} x`)));
    for (const command of SETUP) ask(...command);
    this.#words = {
      ...SCRIPTS,
      $writeSha: ask("SCRIPT", "LOAD", SCRIPTS.$write),
      $readSha: ask("SCRIPT", "LOAD", SCRIPTS.$read),
      $dump: ask("DUMP", "session:0"),
      $mdump: ask("SHERD.MDUMP", "session:0").slice("[".length, -1),
      $chunk: ask("BF.SCANDUMP", "filter", "0").slice("[1 ".length, -1),
    };
  }

  /** Returns the waits of a new connection's load, of which a tenth is the case, if one is given. */
  countWaits(route: Route, mixed?: Case): number {
    const run = this.#run;
    const client = route === "directly" ? run.site.direct(run.node) : run.connect();
    const isScript = mixed !== undefined && /EVAL|FCALL/.test(mixed.text);
    const warmUp = isScript ? this.#prepare(mixed, SCRIPT_RUNS) : [];
    const cases = mixed === undefined ? [] : this.#prepare(mixed, OPERATIONS / EVERY);
    const operations = Array.from(
      { length: OPERATIONS },
      (_, at) => (at % EVERY === EVERY / 2 ? cases.pop() : undefined) ?? plainOperation(at),
    );
    checked(client.ask(...warmUp.flat(), ...FIRST_COMMANDS));
    const waits = run.timeOf(() => this.#play(client, operations));
    client.events!.onClose();
    return waits;
  }

  get site(): ProxiedSite {
    return this.#run.site;
  }

  /** Creates the values of one use of the case. Returns the function that pipelines it between the other lines. */
  prepareOnce(route: Route, mixed: Case, before: readonly string[], after: readonly string[]): () => void {
    const run = this.#run;
    const client = route === "directly" ? run.site.direct(run.node) : run.connect();
    const commands = this.#prepare(mixed, 1).flat();
    checked(client.ask(...FIRST_COMMANDS));
    return () => {
      client.ask(...before, ...commands, ...after);
      client.events!.onClose();
    };
  }

  /** Returns uses of the case, and creates their values. */
  #prepare({ commands }: Case, length: number): Pipeline[] {
    const uses = Array.from({ length }, () => {
      this.#uses += 1;
      return commands.map((words) => words.map((word) => this.#words[word] ?? word.replace("#", `${this.#uses}`)));
    });
    const creating = [...new Set(uses.flat(2))].flatMap((key) =>
      (VALUES[valueKindOf(key)] ?? []).map((line) => line.replace("$key", key)),
    );
    if (creating.length > 0) checked(this.#loader.ask("MULTI", ...creating, "EXEC"));
    return uses;
  }

  /** A caller sends its next operation when it has the replies to its last. Those of one turn share a write. */
  #play(client: TestClient, operations: Pipeline[]): void {
    const inFlight: Pipeline[] = [];
    while (operations.length + inFlight.length > 0) {
      const next = operations.splice(0, CALLERS - inFlight.length);
      inFlight.push(...next);
      if (next.length > 0) client.send(...next.flat());
      const hasReplies = (): boolean => inFlight.length > 0 && client.replies.length >= inFlight[0]!.length;
      this.#run.site.waitUntil("a reply", hasReplies);
      while (hasReplies()) checked(client.replies.splice(0, inFlight.shift()!.length));
    }
  }
}
