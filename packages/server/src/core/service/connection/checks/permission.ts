import { AUTH_FAILURES_MAX, keyOfMapKey, REQUEST_LIMITS } from "../../../base/index.ts";
import { denialOf, denialText, isAlwaysAllowed, prefixDenialOf, type User } from "../../../execution/acl/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  errorReply,
  findSubcommand,
  INDEX_DENIED,
  isExec,
  parseAwait,
  proxyCommands,
} from "../../../execution/commands/index.ts";
import type { Subscriber } from "../../pubsub/index.ts";
import type { InFlightRequest } from "../requests/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { mayDiscover } from "./discovery.ts";

export const NOT_AUTHENTICATED: ErrorReply = errorReply("NOAUTH", "Authentication required.");
const WRONG_PASSWORD = errorReply("WRONGPASS", "invalid username-password pair or user is disabled.");
export const LOADING: ErrorReply = errorReply(
  "LOADING",
  "the node has not loaded the ACL users since it started, so it cannot check this client. Try again, or use another node. If a majority of the nodes is lost for good, see `sherd cluster recover`",
);
/** Builds the reply for an EXEC that is itself rejected. The transaction is discarded, whatever the reason. */
export const discardedBecauseOf = ({ kind, text }: ErrorReply): ErrorReply =>
  errorReply("EXECABORT", `Transaction discarded because of: ${kind === "ERR" ? "" : `${kind} `}${text}`);
export const RULES_CHANGED: ErrorReply = discardedBecauseOf(
  errorReply("NOPERM", "ACLs rules changed between the moment the transaction was accumulated and the EXEC call"),
);
const SCRIPT_RULES_CHANGED = errorReply("NOPERM", "ACLs rules changed before the script started. Send it again");
/** The reply to EXEC if MULTI arrived before the node had loaded the ACL users. */
export const MULTI_WHILE_LOADING: ErrorReply = discardedBecauseOf(
  errorReply("LOADING", "the node had not loaded the ACL users when MULTI arrived. Try again"),
);
const TRANSACTION_DELIMITERS: ReadonlySet<string> = new Set(["multi", "exec", "discard"]);

/** Whether the command is one that gets a cluster running again after nodes were lost. */
function isRecoveryStep(spec: CommandSpec | undefined, [first]: readonly Uint8Array[], { node }: SharedState): boolean {
  const name = spec?.name === "cluster" && first !== undefined ? findSubcommand(spec, first)?.name : undefined;
  return name === "cluster|recover" || (name === "cluster|finish-upgrade" && node.loadingError !== undefined);
}

/**
 * Returns the user as whom an unauthenticated client may run such a command. A cluster without a quorum can never load
 * the current users, so the last known default user applies. A node that has just joined and has no cluster map yet
 * knows no users at all.
 */
const userForRecovery = (client: Client, { access, node }: SharedState): User | undefined =>
  client.needsPassword || node.map.nodes.size === 0 ? undefined : access.lastKnownAnonymousUser;

/** Returns an error if the client may not run the command in this database. */
export function checkPermission(
  client: Client,
  shared: SharedState,
  spec: CommandSpec | undefined,
  args: readonly Uint8Array[],
  database: number = client.database,
): ErrorReply | undefined {
  const user = client.user ?? (isRecoveryStep(spec, args, shared) ? userForRecovery(client, shared) : undefined);
  const [first] = args;
  const named = spec?.subcommands === undefined || first === undefined ? spec : findSubcommand(spec, first);
  if (user === undefined) {
    if (spec !== undefined && isAlwaysAllowed(spec)) return undefined;
    if (mayDiscover(client, shared, named, args)) return undefined;
    if (!shared.access.isAnonymousAccessUnknown) return NOT_AUTHENTICATED;
    // MULTI, EXEC and DISCARD are accepted while the users are loading. If MULTI were rejected and the users then
    // finished loading, the transaction's commands would run one by one.
    if (spec !== undefined && TRANSACTION_DELIMITERS.has(spec.name)) return undefined;
    return shared.node.loadingError ?? LOADING;
  }
  if (client.transaction?.isInRound === true && spec?.name === "exec") return undefined;
  if (spec === proxyCommands.await) {
    const awaited = parseAwait(args);
    return awaited && checkPermission(client, shared, awaited.spec, awaited.args, database);
  }
  // An unknown command gets its own error later.
  if (named === undefined) return undefined;
  let denial: ReturnType<typeof denialOf>;
  try {
    denial = denialOf(user, named, args, REQUEST_LIMITS, database);
  } catch (error) {
    return shared.node.exceptions.contain(error, "arguments", named.name);
  }
  if (denial === undefined) return undefined;
  const context = client.transaction?.isInMulti === true ? "multi" : "toplevel";
  const entry = { ...denial, context, userName: user.name, client: describeClient(client) } as const;
  shared.access.log.add(entry, shared.serverInfo.wallMs());
  return denial.reply ?? errorReply("NOPERM", denialText(user, denial, false));
}

/** Returns an error unless the client may read all keys with an index's prefixes, and with `writes` change them. */
export function checkPrefixes(
  client: Client,
  shared: SharedState,
  prefixes: readonly string[],
  writes: boolean,
): ErrorReply | undefined {
  const { user } = client;
  if (user === undefined) return NOT_AUTHENTICATED;
  const denial = prefixDenialOf(user, prefixes, writes);
  if (denial === undefined) return undefined;
  const entry = { ...denial, context: "toplevel", userName: user.name, client: describeClient(client) } as const;
  shared.access.log.add(entry, shared.serverInfo.wallMs());
  return INDEX_DENIED;
}

/** Repeats the ACL check of a request, after the rules of its user have changed. */
export function recheckPermission(
  request: InFlightRequest,
  client: Client,
  shared: SharedState,
): ErrorReply | undefined {
  // A transaction or a script cannot be checked again, so any change of its user's rules rejects it.
  if (request.isBoundToRules) return isExec(request.spec) ? RULES_CHANGED : SCRIPT_RULES_CHANGED;
  // A script that was sent while its user was unrestricted carries no rules, so nothing would check its calls.
  if (request.spec.hasUndeclaredKeys === true && client.user?.unrestricted === false) return SCRIPT_RULES_CHANGED;
  return checkPermission(client, shared, request.clientSpec, request.clientArgs);
}

/** Whether the user's rules still allow all of the subscriptions. If not, the connection is closed, as in Redis. */
export function allowsSubscriptions({ channels }: User, { names }: Subscriber): boolean {
  if (channels === undefined) return true;
  const allowsChannel = (name: string): boolean => channels.some(({ glob }) => glob.matches(name));
  const allowsPattern = (pattern: string): boolean => channels.some(({ text }) => text === pattern);
  return (
    [...names.channel, ...names.shardChannel].map(keyOfMapKey).every(allowsChannel) &&
    [...names.pattern].map(keyOfMapKey).every(allowsPattern)
  );
}

/**
 * Returns the user with this name and password. The caller assigns that user to the client. After AUTH_FAILURES_MAX
 * failures the connection is closed, to slow down password guessing.
 */
export function authenticate(
  client: Client,
  shared: SharedState,
  name: Uint8Array,
  password: Uint8Array,
): User | ErrorReply {
  const user = shared.access.authenticate(name, password);
  if (user !== undefined && !(client.needsPassword && user.nopass)) {
    const address = client.socket.remoteAddress;
    shared.access.onLogin?.({ user: user.name, address, protocol: "RESP", reportedAddress: client.address });
    return user;
  }
  client.authFailures += 1;
  if (client.authFailures >= AUTH_FAILURES_MAX) client.closeAfterReplies();
  // The node's copy of the users may be outdated, so the password is not reported as wrong.
  if (!shared.access.areUsersLoaded) return LOADING;
  shared.access.failedLogins.report(shared.node, {
    name,
    address: client.socket.remoteAddress,
    protocol: "RESP",
    object: "AUTH",
    client: describeClient(client),
    wallMs: shared.serverInfo.wallMs(),
  });
  return WRONG_PASSWORD;
}

const describeClient = ({ publicId, socket, name }: Client): string =>
  `id=${publicId} addr=${socket.remoteAddress} laddr=${socket.localAddress} name=${name}`;
