import { assert, type Glob } from "../../../base/index.ts";
import { RDB_TARGETS, type RdbTarget } from "../../../rdb/index.ts";
import { type ClusterSettings, type ParameterValues, parseClusterSetting } from "../../../replication/cluster/index.ts";
import { SLOWLOG_LENGTH_MAX } from "../../statistics/index.ts";
import { fixedSettings } from "./fixed-settings.ts";
import { inertSettings } from "./inert-settings.ts";
import { integerProblem, type Problem, type Setting } from "./setting.ts";

/** The maximum of `timeout` and `tcp-keepalive`, as in Redis. */
const CLIENT_TIMEOUT_SECONDS_MAX: number = 2 ** 31 - 1;
/** Keepalive is on by default, so that the connections of a host that has disappeared are closed. */
const TCP_KEEPALIVE_SECONDS_DEFAULT = 300;
/** The maximum number of client connections of one node, over both RESP ports. */
export const CONNECTIONS_MAX = 10_000;

const NUMBER_HELP = {
  timeoutSeconds: "Idle clients are disconnected after this many seconds. 0 disables the timeout.",
  tcpKeepaliveSeconds: "The idle seconds before TCP keepalive probes start, for new connections. 0 disables them.",
  clientsMax: "The most client connections, over both RESP ports. The limit on open files can lower the maximum.",
  trackedKeysMax: "The keys that the node remembers for client-side caching. With 0, only their memory is limited.",
  slowlogSlowerThanUs: "Commands that take at least this many microseconds enter the slow log. -1 disables it.",
  slowlogLength: "The entries that the slow log keeps.",
  largeRequestBytes: "Requests of at least this many bytes enter their log. -1 disables it.",
  largeReplyBytes: "Replies of at least this many bytes enter their log. -1 disables it.",
  largeRequestLogLength: "The entries that the log of large requests keeps.",
  largeReplyLogLength: "The entries that the log of large replies keeps.",
  latencyThresholdMs: "The latency monitor records events of at least this many milliseconds. 0 disables it.",
  searchDialect: "The dialect of a search without the option `DIALECT`.",
};
type NumberField = keyof typeof NUMBER_HELP;

/** A setting that takes effect, with its description in the manual. */
export interface LiveSetting extends Setting {
  readonly values: string;
  readonly help: string;
  /** The startup setting that gives it its initial value. `daemon/settings` derives that setting from this one. */
  readonly startupName: string;
  readonly range?: readonly [least: number, most: number];
  readonly choices?: readonly string[];
}

type Pairs = readonly (readonly [name: string, value: string])[];

const camelCase = (name: string): string => name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());

/** The validated values of one CONFIG SET. */
export interface SettingsChange {
  /** Each function applies a value on this node. */
  readonly local: readonly (() => void)[];
  /** The values that the cluster map must record, if there are any. */
  readonly cluster: Partial<ClusterSettings> | undefined;
  /** The values of `local` that change something, in the form in which the map stores them for all nodes. */
  readonly parameters: ParameterValues | undefined;
}

/**
 * The node's settings of CONFIG GET and CONFIG SET. There are three kinds: settings that take effect immediately, fixed
 * settings, and Redis settings that are stored but have no effect. `ClusterParameters` applies the values for all nodes.
 */
export class Settings {
  timeoutSeconds = 0;
  tcpKeepaliveSeconds: number = TCP_KEEPALIVE_SECONDS_DEFAULT;
  clientsMax: number;
  trackedKeysMax = 1_000_000;
  slowlogSlowerThanUs = 10_000;
  slowlogLength = 128;
  largeRequestBytes: number = 1024 * 1024;
  largeReplyBytes: number = 1024 * 1024;
  largeRequestLogLength = 128;
  largeReplyLogLength = 128;
  latencyThresholdMs = 0;
  searchDialect = 1;
  percentiles: readonly number[] = [50, 99, 99.9];
  rdbTarget: RdbTarget = "any";
  readonly #byName: ReadonlyMap<string, Setting>;
  readonly #clientsLimit: number;
  /** The values that a restart would bring back, by the names of their startup settings. */
  #lasting: Map<string, string>;

  /** The arguments are fixed at the start. CONFIG SET cannot raise `maxclients` above `clientsMax`. */
  constructor(directory: string, debugCommand: string, clientsMax: number = CONNECTIONS_MAX) {
    this.clientsMax = clientsMax;
    this.#clientsLimit = clientsMax;
    const all = [...this.#live(), ...fixedSettings(directory, debugCommand), ...inertSettings()];
    const named = all.flatMap((setting) => setting.names.map((name) => [name, setting] as const));
    this.#byName = new Map(named.sort(([left], [right]) => (left < right ? -1 : 1)));
    this.#lasting = this.#liveValues();
  }

  /** Applies the node's startup settings, which must be valid. */
  start(pairs: Pairs): void {
    this.apply(pairs.map(([name, value]) => [name, this.#capped(name, value)]));
    this.#lasting = this.#liveValues();
  }

  /** Applies a value from the cluster map. Returns the value in effect, or undefined if this release rejects it. */
  applyStored(name: string, value: string): string | undefined {
    const setting = this.#byName.get(name);
    const apply = setting?.accept(this.#capped(name, value));
    if (setting === undefined || typeof apply !== "function") return undefined;
    apply();
    const actual = setting.get() ?? "";
    if (this.#lasting.has(camelCase(name))) this.#lasting.set(camelCase(name), actual);
    return actual;
  }

  /** The limit on open files caps a lasting `maxclients`, which may have been chosen for another host. */
  #capped(name: string, value: string): string {
    return name === "maxclients" ? String(Math.min(Number(value), this.#clientsLimit)) : value;
  }

  /** Sets values of this node that are known to be valid. */
  apply(pairs: Pairs): void {
    const change = this.prepare(pairs);
    assert(typeof change !== "string", "a startup setting is valid for CONFIG SET");
    for (const apply of change.local) apply();
  }

  /** Returns the lines that the configuration file needs to keep what CONFIG SET has changed on only this node. */
  unsavedLines(): string[] {
    const unsaved = [...this.#liveValues()].filter(([name, value]) => this.#lasting.get(name) !== value);
    return unsaved.map(([name, value]) => `${name}: ${value || '""'}`);
  }

  #liveValues(): Map<string, string> {
    return new Map(this.#live().map((setting) => [setting.startupName, setting.get() ?? ""]));
  }

  /** Returns the settings whose name matches one of the patterns, sorted by name. */
  matching(patterns: readonly Glob[]): (readonly [name: string, value: string])[] {
    const found: (readonly [string, string])[] = [];
    for (const [name, setting] of this.#byName) {
      if (!patterns.some((pattern) => pattern.matches(name))) continue;
      const value = setting.get();
      if (value !== undefined) found.push([name, value]);
    }
    return found;
  }

  /** Validates the values without changing anything. Returns the error for the first invalid one. */
  prepare(pairs: Pairs): Problem | SettingsChange {
    const local: (() => void)[] = [];
    let cluster: Partial<ClusterSettings> | undefined;
    const seen = new Set<string>();
    for (const [given, value] of pairs) {
      const name = given.toLowerCase();
      const accepted = this.#byName.get(name)?.accept(value) ?? parseClusterSetting(name, value);
      if (accepted === undefined) return `Unknown option or number of arguments for CONFIG SET - '${given}'`;
      const change = seen.has(name) ? "duplicate parameter" : accepted;
      if (typeof change === "string") {
        return `CONFIG SET failed (possibly related to argument '${name}') - ${change}`;
      }
      seen.add(name);
      if (typeof change === "function") local.push(change);
      else cluster = { ...cluster, ...change };
    }
    return { local, cluster, parameters: this.#storedFormOf(pairs) };
  }

  /** The values must be valid. They are normalized by setting them on a copy. */
  #storedFormOf(pairs: Pairs): ParameterValues | undefined {
    const copy = new Settings("", "").#byName;
    const stored = pairs.flatMap(([name, value]) => {
      const setting = copy.get(name.toLowerCase());
      if (setting?.storedName === undefined) return [];
      const apply = setting.accept(value);
      assert(typeof apply !== "string", "a value that a node accepts is valid with the default limits");
      apply();
      return [[setting.storedName, setting.get() ?? ""] as const];
    });
    return stored.length === 0 ? undefined : Object.fromEntries(stored);
  }

  /** Returns the settings of each kind with their defaults, for the manual. */
  static describe(): { live: LiveSetting[]; fixed: Setting[]; inert: Setting[] } {
    return { live: Settings.live(), fixed: fixedSettings("", ""), inert: inertSettings() };
  }

  /** Returns the settings that take effect, with their defaults. */
  static live(): LiveSetting[] {
    return new Settings("", "").#live();
  }

  #live(): LiveSetting[] {
    const number = (
      name: string,
      [least, most]: readonly [number, number],
      field: NumberField,
      sameAs = name,
    ): LiveSetting => ({
      names: [name],
      storedName: sameAs,
      startupName: camelCase(sameAs),
      range: [least, most],
      values: most === Number.MAX_SAFE_INTEGER ? `${least} or more` : `${least} to ${most}`,
      help: NUMBER_HELP[field],
      get: () => String(this[field]),
      accept: (text) => integerProblem(text, BigInt(least), BigInt(most)) ?? (() => void (this[field] = Number(text))),
    });
    const timeout: readonly [number, number] = [0, CLIENT_TIMEOUT_SECONDS_MAX];
    const threshold: readonly [number, number] = [-1, Number.MAX_SAFE_INTEGER];
    const length: readonly [number, number] = [0, SLOWLOG_LENGTH_MAX];
    return [
      number("timeout", timeout, "timeoutSeconds"),
      number("tcp-keepalive", timeout, "tcpKeepaliveSeconds"),
      number("tracking-table-max-keys", [0, Number.MAX_SAFE_INTEGER], "trackedKeysMax"),
      number("maxclients", [1, this.#clientsLimit], "clientsMax"),
      number("slowlog-log-slower-than", threshold, "slowlogSlowerThanUs"),
      number("slowlog-max-len", length, "slowlogLength"),
      number("commandlog-execution-slower-than", threshold, "slowlogSlowerThanUs", "slowlog-log-slower-than"),
      number("commandlog-slow-execution-max-len", length, "slowlogLength", "slowlog-max-len"),
      number("commandlog-request-larger-than", threshold, "largeRequestBytes"),
      number("commandlog-large-request-max-len", length, "largeRequestLogLength"),
      number("commandlog-reply-larger-than", threshold, "largeReplyBytes"),
      number("commandlog-large-reply-max-len", length, "largeReplyLogLength"),
      number("latency-monitor-threshold", [0, Number.MAX_SAFE_INTEGER], "latencyThresholdMs"),
      number("search-default-dialect", [1, 2], "searchDialect"),
      {
        names: ["rdb-target"],
        storedName: "rdb-target",
        startupName: "rdbTarget",
        choices: RDB_TARGETS,
        values: RDB_TARGETS.join(", "),
        help: "The servers that must be able to load the [RDB file](data.md#write-an-rdb-file) that `SYNC` sends.",
        get: () => this.rdbTarget,
        accept: (text) => {
          const target = RDB_TARGETS.find((name) => name === text.toLowerCase());
          if (target === undefined) return `argument(s) must be one of the following: ${RDB_TARGETS.join(", ")}`;
          return () => void (this.rdbTarget = target);
        },
      },
      {
        names: ["latency-tracking-info-percentiles"],
        storedName: "latency-tracking-info-percentiles",
        startupName: "latencyTrackingInfoPercentiles",
        values: `up to ${PERCENTILES_MAX} numbers from 0 to 100`,
        help: "The percentiles that `INFO latencystats` shows.",
        get: () => this.percentiles.join(" "),
        accept: (text) => {
          const parts = text.split(" ").filter((part) => part !== "");
          if (
            parts.length > PERCENTILES_MAX ||
            !parts.every((part) => /^\d{1,3}(\.\d{1,6})?$/.test(part) && Number(part) <= 100)
          ) {
            return "argument must be at most 16 numbers between 0.0 and 100.0, separated by spaces";
          }
          return () => void (this.percentiles = parts.map(Number));
        },
      },
    ];
  }
}

const PERCENTILES_MAX = 16;
