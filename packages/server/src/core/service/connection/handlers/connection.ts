import { EMPTY_BYTES, utf8Bytes } from "../../../base/index.ts";
import { err, type NodeHandlers, OK, type Reply } from "../../../execution/commands/index.ts";
import { parseDatabase } from "../checks/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { option } from "./options.ts";
import { wait, waitaof } from "./wait.ts";

const PONG: Reply = { type: "simple", text: "PONG" };
/** A subscribed RESP2 client expects every reply to be an array, like a message. */
const PONG_LISTENING: Reply = { type: "bulk", bytes: utf8Bytes("pong") };
const RESET: Reply = { type: "simple", text: "RESET" };

function select([arg]: readonly Uint8Array[], client: Client): Reply {
  const database = parseDatabase(arg as Uint8Array);
  client.selectFailed = typeof database !== "number";
  if (typeof database !== "number") return database;
  client.database = database;
  return OK;
}

function reset(client: Client, { access, pubsub, monitors, tracking }: SharedState): Reply {
  client.user = access.anonymousUser;
  client.passwordHash = undefined;
  client.resp = 2;
  client.name = "";
  client.knowsSherd = false;
  client.isReadOnly = false;
  client.atomicMultiKeyCommands = undefined;
  client.orderedPipelines = undefined;
  client.redirect = client.isOnClusterPort;
  client.lane = undefined;
  client.selectFailed = false;
  client.isStandbyWriter = false;
  client.readsArchive = false;
  client.database = 0;
  client.replies.suppressReplies(0);
  client.transaction?.end();
  if (client.subscriber !== undefined) pubsub.unsubscribeAll(client.subscriber);
  tracking.disable(client);
  monitors.remove(client);
  client.isMonitor = false;
  return RESET;
}

export const connectionHandlers = (shared: SharedState): NodeHandlers<Client> => ({
  asking: () => OK,
  echo: ([text]) => ({ type: "bulk", bytes: text as Uint8Array }),
  monitor(_, client) {
    client.isMonitor = true;
    shared.monitors.add(client);
    return OK;
  },
  ping(args, { subscriber }) {
    if (args.length > 1) return err("wrong number of arguments for 'ping' command");
    if (subscriber?.restricted === true) {
      return { type: "array", items: [PONG_LISTENING, { type: "bulk", bytes: args[0] ?? EMPTY_BYTES }] };
    }
    return args[0] === undefined ? PONG : { type: "bulk", bytes: args[0] };
  },
  quit(_, client) {
    client.closeAfterReplies();
    return OK;
  },
  readonly(_, client) {
    client.isReadOnly = true;
    return OK;
  },
  readwrite(_, client) {
    client.isReadOnly = false;
    return OK;
  },
  reset: (_, client) => reset(client, shared),
  select,
  "sherd.forward"(_, client) {
    client.redirect = false;
    return OK;
  },
  "sherd.option": (args, client) => option(args, client, shared.node),
  wait: (args, client) => wait(args, client, shared),
  waitaof: (args, client) => waitaof(args, client, shared),
});
