import { latin1, utf8 } from "../../../base/index.ts";
import { DEFAULT_USER } from "../../../execution/acl/index.ts";
import {
  bulkText,
  err,
  errorReply,
  integer,
  NIL,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  ONE,
  parseInt64,
  parseTimeoutMs,
  type Reply,
  SYNTAX_ERROR,
  verbatim,
  word,
  wrongForm,
  ZERO,
} from "../../../execution/commands/index.ts";
import { redirectOf } from "../../tracking/index.ts";
import { unblockIfDenied } from "../checks/index.ts";
import { type Client, PauseMode, type SharedState } from "../state/index.ts";
import { clientsMatching, clientTypeNamed, clientTypeOf, hasFilter } from "./client-filter.ts";
import { NAME_CHARACTERS, nameFrom } from "./client-name.ts";

/** The longest CLIENT PAUSE. A pause that an operator forgets ends after a month at most. */
export const CLIENT_PAUSE_MS_MAX: number = 31 * 24 * 60 * 60 * 1000;

export const NO_SUCH_CLIENT: Reply = err("No such client");
const UNBLOCKED = errorReply("UNBLOCKED", "client unblocked via CLIENT UNBLOCK");

/** The memory of an open connection apart from its buffers: the connection, parser, writer and socket objects. */
const CONNECTION_BYTES = 4_096;

/**
 * Redis' client flags: O for MONITOR, P for subscriptions, x for MULTI, b for blocked, t for tracking, R for a
 * broken redirect, B for BCAST, r for READONLY, and N for none.
 */
function flagsOf({ usage, subscriber, isMonitor, isReadOnly, blockedBy, tracker }: Client): string {
  const flags =
    (isMonitor ? "O" : "") +
    ((subscriber?.total ?? 0) > 0 ? "P" : "") +
    (usage.queued >= 0 ? "x" : "") +
    (blockedBy === undefined ? "" : "b") +
    (tracker === undefined ? "" : "t") +
    (tracker?.isRedirectBroken === true ? "R" : "") +
    (tracker?.options.mode === "bcast" ? "B" : "") +
    (isReadOnly ? "r" : "");
  return flags || "N";
}

/** Formats one line of CLIENT LIST, with Redis' fields in Redis' order. `fd` and `events` are constants. */
function describe(client: Client, { serverInfo, nowMs }: SharedState): string {
  const { usage } = client;
  const { pendingBytes } = client.socket;
  const seconds = (ms: number): number => Math.max(0, Math.floor(ms / 1000));
  const memory =
    CONNECTION_BYTES +
    usage.bufferedBytes +
    usage.spareBytes +
    usage.transactionBytes +
    usage.outputCapacityBytes +
    usage.waitingBytes +
    pendingBytes;
  const names = client.subscriber?.names;
  return (
    `id=${client.publicId} addr=${client.address} laddr=${client.socket.localAddress} fd=-1 name=${client.name} ` +
    `age=${seconds(serverInfo.wallMs() - client.openedMs)} idle=${seconds(nowMs - client.activeMs)} ` +
    `flags=${flagsOf(client)} db=${client.database} ` +
    `sub=${names?.channel.size ?? 0} psub=${names?.pattern.size ?? 0} ssub=${names?.shardChannel.size ?? 0} ` +
    `multi=${usage.queued} watch=${usage.watched} qbuf=${usage.bufferedBytes} qbuf-free=${usage.spareBytes} ` +
    `multi-mem=${usage.transactionBytes} rbs=${usage.outputCapacityBytes} obl=${usage.outputBytes} ` +
    `oll=${usage.pendingReplies} omem=${pendingBytes + usage.waitingBytes} tot-mem=${memory} events=r ` +
    `cmd=${client.lastCommand?.name ?? "NULL"} user=${client.user?.name ?? DEFAULT_USER} redir=${redirectOf(client)} ` +
    `resp=${client.resp} lib-name=${client.libraryName} lib-ver=${client.libraryVersion}` +
    (client.proxyToken === undefined ? "" : ` via=${client.socket.remoteAddress}`)
  );
}

export function list([option, ...values]: readonly Uint8Array[], shared: SharedState): Reply {
  let shown = [...shared.all];
  if (option !== undefined) {
    const [first] = values;
    if (word(option) === "type" && first !== undefined && values.length === 1) {
      const type = clientTypeNamed(first);
      if (typeof type !== "string") return type;
      shown = shown.filter((client) => clientTypeOf(client) === type);
    } else if (word(option) === "id" && first !== undefined) {
      const ids = new Set<number>();
      for (const value of values) {
        const id = parseInt64(value);
        if (id === undefined) return err("Invalid client ID");
        ids.add(Number(id));
      }
      shown = shown.filter(({ publicId }) => ids.has(publicId));
    } else {
      return SYNTAX_ERROR;
    }
  }
  return verbatim(shown.map((client) => `${describe(client, shared)}\n`).join(""));
}

function setInfo(args: readonly Uint8Array[], client: Client): Reply {
  const attribute = word(args[0] as Uint8Array);
  if (attribute !== "lib-name" && attribute !== "lib-ver") {
    return err(`Unrecognized option '${utf8(args[0] as Uint8Array).slice(0, 64)}'`);
  }
  const value = nameFrom(args[1] as Uint8Array);
  if (value === undefined) return err(`${attribute} cannot contain spaces, newlines or special characters.`);
  if (attribute === "lib-name") client.libraryName = value;
  else client.libraryVersion = value;
  return OK;
}

/** The old form has one argument, an address. The new form has pairs of an option and its value. */
export function kill(args: readonly Uint8Array[], client: Client | undefined, shared: SharedState): Reply {
  const old = args.length === 1;
  const chosen = old
    ? [...shared.all].filter(({ address }) => address === latin1(args[0] as Uint8Array))
    : clientsMatching(args, client, shared);
  if (!Array.isArray(chosen)) return chosen;
  if (old && chosen.length === 0) return NO_SUCH_CLIENT;
  for (const each of chosen) {
    // A client that kills itself gets the reply first.
    if (each === client) each.closeAfterReplies();
    else if (hasFilter(args, "password")) {
      // As for a deleted user, the commands in flight get their replies, so that none is sent twice.
      each.revokeAccess();
      unblockIfDenied(each, shared);
    } else each.kill();
  }
  return old ? OK : integer(chosen.length);
}

export function pause([time, mode, ...rest]: readonly Uint8Array[], shared: SharedState): Reply {
  if (rest.length > 0) return wrongForm("CLIENT", "pause");
  const kind = mode === undefined ? "all" : word(mode);
  if (kind !== "all" && kind !== "write") return err("CLIENT PAUSE mode must be WRITE or ALL");
  const forMs = parseTimeoutMs(time as Uint8Array);
  if (typeof forMs !== "number") return forMs;
  if (forMs > CLIENT_PAUSE_MS_MAX) return err(`timeout is out of range: at most ${CLIENT_PAUSE_MS_MAX} ms`);
  shared.pause.begin(kind === "all" ? PauseMode.all : PauseMode.writes, shared.nowMs + forMs);
  return OK;
}

function reply([mode]: readonly Uint8Array[], { replies }: Client): Reply {
  switch (word(mode as Uint8Array)) {
    case "on":
      replies.suppressReplies(0);
      return OK;
    case "off":
      replies.suppressReplies(Number.POSITIVE_INFINITY);
      return OK;
    case "skip":
      // Skip the reply to this command and to the next.
      if (!replies.isReplyOff) replies.suppressReplies(2);
      return OK;
    default:
      return SYNTAX_ERROR;
  }
}

export function unblock([given, reason, ...rest]: readonly Uint8Array[], { all }: SharedState): Reply {
  if (rest.length > 0) return wrongForm("CLIENT", "unblock");
  if (reason !== undefined && !/^(timeout|error)$/.test(word(reason))) {
    return err("CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  const id = parseInt64(given as Uint8Array);
  if (id === undefined) return NOT_AN_INTEGER;
  const waiting = [...all].find((client) => client.publicId === Number(id))?.blockedBy;
  if (waiting === undefined) return ZERO;
  waiting.unblock?.(reason !== undefined && word(reason) === "error" ? UNBLOCKED : undefined);
  return ONE;
}

const onOff = ([mode]: readonly Uint8Array[]): Reply =>
  /^(on|off)$/.test(word(mode as Uint8Array)) ? OK : SYNTAX_ERROR;

export const clientHandlers = (shared: SharedState): NodeHandlers<Client> => ({
  "client|capa": () => OK,
  "client|getname": (_, { name }) => (name === "" ? NIL : bulkText(name)),
  "client|id": (_, { publicId }) => integer(publicId),
  "client|info": (_, client) => verbatim(`${describe(client, shared)}\n`),
  "client|kill": (args, client) => kill(args, client, shared),
  "client|list": (args) => list(args, shared),
  "client|no-evict": onOff,
  "client|no-touch": onOff,
  "client|pause": (args) => pause(args, shared),
  "client|reply": reply,
  "client|setinfo": setInfo,
  "client|setname"([given], client) {
    const name = nameFrom(given as Uint8Array);
    if (name === undefined) return NAME_CHARACTERS;
    client.name = name;
    return OK;
  },
  "client|unblock": (args) => unblock(args, shared),
  "client|unpause"() {
    shared.unpause();
    return OK;
  },
});
