/** The commands and categories that Redis or Valkey have and sherd lacks. Rules may name them, unlike misspellings. */
import { commandsOf } from "./known-commands.ts";

const names = (prefix: string, list: string): string[] => list.split(/\s+/).map((name) => prefix + name);

/**
 * Missing commands, and the commands of sherd's own that do their work. A command that Redis also has is never listed
 * as an equivalent, because rules that were written for Redis already decide about it.
 */
const EQUIVALENTS: readonly (readonly [missing: readonly string[], ours: readonly string[]])[] = [
  [
    ["psync", "cluster|syncslots"],
    ["sherd.snapshot", "sherd.archive"],
  ],
  [["save", "bgsave"], ["sherd.snapshot"]],
  [["bgrewriteaof"], ["sherd.compact"]],
  [["replicaof", "slaveof", "failover"], ["sherd.standby"]],
  [["client|import-source"], ["sherd.expiry"]],
  [["shutdown"], ["cluster|remove-node"]],
  [["cluster|meet"], ["cluster|join-token"]],
  [["cluster|forget"], names("cluster|", "remove-node replace-node")],
  [["cluster|reset"], names("cluster|", "remove-node replace-node recover resume")],
  [["cluster|failover"], names("cluster|", "drain-node recover")],
  [["cluster|replicate"], names("cluster|", "set-replicas drain-node fill-node replace-after")],
  [names("cluster|", "bumpepoch set-config-epoch"), names("cluster|", "recover finish-upgrade")],
  [
    names("cluster|", "addslots addslotsrange delslots delslotsrange flushslots setslot migrateslots migration"),
    names("cluster|", "reshard move-slots rebalance cancel-reshard"),
  ],
  [["cluster|cancelslotmigrations"], ["cluster|cancel-reshard"]],
];

const WITHOUT_EQUIVALENT: readonly string[] = [
  ...names("", "hotkeys increx pfdebug pfselftest script|debug trimslots xcfgset xidmprecord xnack"),
  ...names("cluster|", "flushslot getslotmigrations saveconfig"),
  ...names("hotkeys|", "get help reset start stop"),
  ...names("ar", "count del delrange get getrange grep info insert lastitems len mget mset next op ring scan seek set"),
  ...names("v", "add card dim emb getattr info ismember links randmember range rem setattr sim"),
  "@array",
  // The rest belongs to the modules that the official packages of Redis 8 load.
  ...names("@", "timeseries cuckoo cms topk tdigest"),
  ...names("cf.", "add addnx count del exists info insert insertnx loadchunk mexists reserve scandump"),
  ...names("cms.", "incrby info initbydim initbyprob merge query"),
  ...names("topk.", "add count incrby info list query reserve"),
  ...names("tdigest.", "add byrank byrevrank cdf create info max merge min quantile rank reset revrank trimmed_mean"),
  ...names(
    "ts.",
    "add alter create createrule decrby del deleterule get incrby info madd mget mrange mrevrange queryindex range revrange",
  ),
  ...names(
    "ft.",
    `aggregate config cursor dictadd dictdel dictdump explain explaincli hybrid
    profile spellcheck sugadd sugdel sugget suglen syndump synupdate`,
  ),
];

const MISSING: ReadonlyMap<string, readonly string[]> = new Map<string, readonly string[]>([
  ...WITHOUT_EQUIVALENT.map((name) => [name, []] as const),
  ...EQUIVALENTS.flatMap(([missing, ours]) => missing.map((name) => [name, ours] as const)),
]);

/** True if sherd, Redis or Valkey has a command, subcommand or category of this lower-case name. */
export const isRuleName = (name: string): boolean => commandsOf(name) !== undefined || MISSING.has(name);

/** Returns the rules that a lower-case rule such as `-psync` adds. A grant adds none. */
export const impliedDenials = (rule: string): string[] =>
  rule.startsWith("-") ? (MISSING.get(rule.slice(1)) ?? []).map((name) => `-${name}`) : [];

/** True for a lower-case rule such as `+select|1`, which allows one first argument of a command without subcommands. */
export function isFirstArgumentRule(rule: string): boolean {
  const command = /^\+([^@|]+)\|[^|]+$/.exec(rule)?.[1];
  if (command === undefined || !isRuleName(command)) return false;
  if (commandsOf(command)?.[0]?.subcommands !== undefined) return false;
  return ![...MISSING.keys()].some((name) => name.startsWith(`${command}|`));
}
