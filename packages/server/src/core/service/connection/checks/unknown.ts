import {
  arityFits,
  type CommandSpec,
  type ErrorReply,
  err,
  findSubcommand,
  quotedName,
  unknownCommand,
  unknownSubcommand,
  word,
  wrongArity,
} from "../../../execution/commands/index.ts";

const SAVED = "Nothing has to be saved: every acknowledged write is already on the disks of a majority of replicas.";
const BACKUP = "For a backup, run `sherd backup DIRECTORY`; for an RDB file, `sherd export dump.rdb --format rdb`.";
const LEADERS =
  "Leaders are elected automatically. To add a node, start it with --join; to remove one, run `sherd cluster remove`.";
const SEARCH_COMMANDS = "COMMAND LIST FILTERBY PATTERN ft.* lists the commands of search.";

/**
 * Redis commands that operators and their scripts send, with advice on what to do instead. They are not in the command
 * table.
 */
const UNSUPPORTED: ReadonlyMap<string, ErrorReply> = new Map([
  ["replicaof", err(`REPLICAOF not allowed in cluster mode. ${LEADERS}`)],
  ["slaveof", err(`SLAVEOF not allowed in cluster mode. ${LEADERS}`)],
  ["failover", err(`FAILOVER not allowed in cluster mode. ${LEADERS}`)],
  ["save", err(`SAVE writes no file here. ${SAVED} ${BACKUP}`)],
  ["bgsave", err(`BGSAVE writes no file here. ${SAVED} ${BACKUP}`)],
  [
    "bgrewriteaof",
    err(`BGREWRITEAOF has nothing to rewrite: the write-ahead log is truncated automatically. ${SAVED}`),
  ],
  ["shutdown", err("SHUTDOWN does not stop a node: send SIGTERM to its process.")],
  ["psync", err("PSYNC is not supported: nodes replicate with Raft, on a separate port.")],
]);

/** Returns the error for a command that is not in the command table. */
export function unknownCommandError(name: Uint8Array, args: readonly Uint8Array[]): ErrorReply {
  if (/^_?ft\./.test(word(name)))
    return err(`unknown command '${quotedName(name)}': sherd does not support it. ${SEARCH_COMMANDS}`);
  return UNSUPPORTED.get(word(name)) ?? unknownCommand(name, args);
}

/** Advice that is appended to the error for an unknown subcommand, because operators' scripts send such subcommands. */
const SUBCOMMAND_ADVICE: ReadonlyMap<string, string> = new Map([
  ["cluster", `${LEADERS} To move slots, run \`sherd cluster reshard\`.`],
]);

/** Returns an error if the subcommand does not exist or the number of arguments is wrong. */
export function subcommandOrArityError(spec: CommandSpec, args: readonly Uint8Array[]): ErrorReply | undefined {
  const name = args[0];
  const named = spec.subcommands === undefined || name === undefined ? spec : findSubcommand(spec, name);
  if (named === undefined) {
    const unknown = unknownSubcommand(spec.name, name as Uint8Array);
    const hint = SUBCOMMAND_ADVICE.get(spec.name);
    return hint === undefined ? unknown : err(`${unknown.text} ${hint}`);
  }
  const withWrongArity = [spec, named].find((each) => !arityFits(each, args.length));
  return withWrongArity && wrongArity(withWrongArity.name);
}
