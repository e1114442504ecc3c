import { latin1Bytes, utf8 } from "../../base/index.ts";
import {
  type AsyncReply,
  type CommandSpec,
  databaseChangesOf,
  errorReply,
  findSubcommand,
  INDETERMINATE,
  OK,
  Outcome,
  type Reply,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type DescribedCommand, describeCommand } from "./recorded-commands.ts";

/** A transaction remembers this many commands of each kind for the event log. */
const TRANSACTION_EVENTS_PER_KIND_MAX = 32;
const WATCH_FAILED = errorReply("EXECABORT", "a watched key has changed");

/** The client that has sent a command. */
export interface CommandSender {
  /** The name holds raw bytes decoded as latin1. */
  readonly user: { readonly name: string } | undefined;
  readonly socket: { readonly remoteAddress: string };
  readonly database: number;
}

/** If `spec` has subcommands, the first argument names one. */
function describe(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  database: number,
  within?: "transaction",
): DescribedCommand | undefined {
  const subcommand = spec.subcommands && args[0] && findSubcommand(spec, args[0]);
  return describeCommand((subcommand ?? spec).name, subcommand === undefined ? args : args.slice(1), database, within);
}

/** The recorded commands that a transaction sends to the coordinator. */
export class TransactionEvents {
  readonly commands: (DescribedCommand & { readonly position: number })[] = [];

  /** `position` is the index of the command's reply in the reply of EXEC. */
  add(spec: CommandSpec, args: readonly Uint8Array[], database: number, position: number): void {
    const command = describe(spec, args, database, "transaction");
    if (command === undefined) return;
    if (this.commands.filter(({ kind }) => kind === command.kind).length < TRANSACTION_EVENTS_PER_KIND_MAX)
      this.commands.push({ ...command, position });
  }
}

/** Turns clients' commands and their replies into events. It ignores the commands that are not recorded. */
export class CommandEvents {
  readonly #node: Pick<NodeApi, "recordEvent">;

  constructor(node: Pick<NodeApi, "recordEvent">) {
    this.#node = node;
  }

  /** Call this before the command runs, so that it leaves a trace even if this node is killed before the reply. */
  onStart(sender: CommandSender, spec: CommandSpec, args: readonly Uint8Array[]): void {
    const command = describe(spec, args, sender.database);
    if (command !== undefined) this.#record(sender, command, undefined);
  }

  onTransactionStart(sender: CommandSender, { commands }: TransactionEvents): void {
    for (const command of commands) this.#record(sender, command, undefined);
  }

  /** An `AsyncReply` is recorded when it completes, even if the client has disconnected by then. */
  onCommand(sender: CommandSender, spec: CommandSpec, args: readonly Uint8Array[], result: Reply | AsyncReply): void {
    const command = describe(spec, args, sender.database);
    if (command === undefined) return;
    // The command may delete its own user and close the connection.
    const asSent = { user: sender.user, socket: { remoteAddress: sender.socket.remoteAddress } };
    if ("type" in result) this.#record(asSent, command, result);
    else result.observe((reply) => this.#record(asSent, command, reply));
  }

  /** Records what a transaction or a script has done. Only the coordinator runs recorded commands for them. */
  onCoordinatorReply(
    sender: CommandSender,
    reply: Reply,
    transaction?: TransactionEvents,
    numbered?: { readonly session: number; readonly sequence: number },
  ): void {
    let recorded = 0;
    const record = (command: DescribedCommand, result: Reply): void => {
      recorded += 1;
      this.#record(sender, command, result, numbered && `${numbered.session}:${numbered.sequence}:${recorded}`);
    };
    for (const command of transaction?.commands ?? []) {
      if (reply.type === "array") record(command, reply.items[command.position] ?? INDETERMINATE);
      else record(command, reply.type === "error" ? reply : WATCH_FAILED);
    }
    for (const change of databaseChangesOf(reply) ?? []) {
      const [database, name = "", ...args] = change.split(" ");
      const command = describeCommand(name, args.map(latin1Bytes), Number(database), "script");
      // The change stays in effect even if the script has failed afterwards.
      if (command !== undefined) record(command, OK);
    }
  }

  #record(
    { user, socket }: Omit<CommandSender, "database">,
    command: DescribedCommand,
    reply: Reply | undefined,
    writeId?: string,
  ): void {
    const { kind, text, textIfRefused } = command;
    const event = {
      kind,
      text,
      user: user && utf8(latin1Bytes(user.name)),
      address: socket.remoteAddress,
      ...(writeId !== undefined && { writeId }),
    };
    // The arguments of a command that only starts have not been validated, so a secret could be in any place.
    if (reply === undefined)
      return this.#node.recordEvent({ ...event, text: textIfRefused ?? text, outcome: "started" });
    if (reply.type !== "error") return this.#node.recordEvent({ ...event, outcome: "done" });
    const attempt = new Outcome("write");
    attempt.onSent();
    attempt.onReply(reply);
    const outcome = attempt.mayHaveTakenEffect ? "unknown" : "refused";
    this.#node.recordEvent(
      outcome === "refused" && textIfRefused !== undefined
        ? { ...event, outcome, text: textIfRefused, error: reply.kind }
        : { ...event, outcome, error: `${reply.kind} ${reply.text}` },
    );
  }
}
