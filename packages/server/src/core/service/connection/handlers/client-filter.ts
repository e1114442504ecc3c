import { latin1, utf8 } from "../../../base/index.ts";
import { DEFAULT_USER } from "../../../execution/acl/index.ts";
import { type ErrorReply, err, type Reply, SYNTAX_ERROR, word } from "../../../execution/commands/index.ts";
import type { Client, SharedState } from "../state/index.ts";

/**
 * The client types of CLIENT LIST and CLIENT KILL. No client is ever a master or a replica, because nodes use a
 * separate port.
 */
const TYPES = ["normal", "master", "replica", "slave", "pubsub"] as const;
type ClientType = (typeof TYPES)[number];

export function clientTypeNamed(name: Uint8Array): ClientType | ErrorReply {
  const type = TYPES.find((known) => known === word(name));
  return type ?? err(`Unknown client type '${utf8(name).slice(0, 64)}'`);
}

export const clientTypeOf = ({ subscriber }: Client): ClientType =>
  subscriber !== undefined && subscriber.total > 0 ? "pubsub" : "normal";

/** Whether the arguments of CLIENT KILL have this filter. */
export const hasFilter = (args: readonly Uint8Array[], filter: "user" | "password"): boolean =>
  args.length > 1 && args.some((arg, at) => at % 2 === 0 && word(arg) === filter);

export const filtersByUser = (args: readonly Uint8Array[]): boolean => hasFilter(args, "user");

type Test = (client: Client) => boolean;

/** Returns the clients that match the filters of `CLIENT KILL ID 5 TYPE normal SKIPME no ...`, or an error. */
export function clientsMatching(
  args: readonly Uint8Array[],
  self: Client | undefined,
  shared: SharedState,
): Client[] | Reply {
  const tests: Test[] = [];
  let skipMe = true;
  for (let at = 0; at < args.length; at += 2) {
    const option = word(args[at] as Uint8Array);
    const value = args[at + 1];
    // Options are checked from left to right, because Redis reports the first of several errors.
    if (value === undefined) return SYNTAX_ERROR;
    if (option === "skipme") {
      const choice = word(value);
      if (choice !== "yes" && choice !== "no") return SYNTAX_ERROR;
      skipMe = choice === "yes";
      continue;
    }
    const test = testOf(option, value, self, shared);
    if (typeof test !== "function") return test;
    tests.push(test);
  }
  return [...shared.all].filter((client) => !(skipMe && client === self) && tests.every((test) => test(client)));
}

function testOf(
  option: string,
  value: Uint8Array,
  self: Client | undefined,
  { access, serverInfo }: SharedState,
): Test | Reply {
  const text = latin1(value);
  switch (option) {
    case "id": {
      if (!/^\d{1,15}$/.test(text) || Number(text) === 0) return err("client-id should be greater than 0");
      return ({ publicId }) => publicId === Number(text);
    }
    case "addr":
      return ({ address }) => address === text;
    case "laddr":
      return ({ socket }) => socket.localAddress === text;
    case "type": {
      const type = clientTypeNamed(value);
      if (typeof type !== "string") return type;
      return (client) => clientTypeOf(client) === type;
    }
    case "user":
      // The caller's node has checked the name, and another node may not know a new user yet.
      return self !== undefined && access.users.get(text) === undefined
        ? err(`No such user '${utf8(value).slice(0, 64)}'`)
        : ({ user }) => (user?.name ?? DEFAULT_USER) === text;
    case "password":
      if (word(value) !== "removed") return SYNTAX_ERROR;
      return ({ user, passwordHash = "" }) => user?.nopass === false && !user.passwords.includes(passwordHash);
    case "maxage": {
      if (!/^\d{1,12}$/.test(text) || Number(text) === 0) return err("maxage is not an integer or out of range");
      const oldestMs = serverInfo.wallMs() - Number(text) * 1000;
      return ({ openedMs }) => openedMs <= oldestMs;
    }
    default:
      return SYNTAX_ERROR;
  }
}
