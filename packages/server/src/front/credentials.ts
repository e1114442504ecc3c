import { type Access, denialOf, type User } from "../core/execution/acl/index.ts";
import type { CommandSpec } from "../core/execution/commands/index.ts";
import type { NodeApi } from "../core/node/index.ts";

const BASIC = /^Basic +([A-Za-z0-9+/_-]+={0,2})$/i;

/** The sender of a gRPC call or an HTTP request. */
export interface Requester {
  /** The HTTP `Authorization` header, which gRPC calls carry as metadata. Undefined means the default user. */
  readonly authorization: string | undefined;
  /** The sender's `host:port`. */
  readonly address: string;
  /** Either `gRPC` or `HTTP`. */
  readonly protocol: string;
  /** Called if the sender has authenticated, but may not run the command. */
  readonly onDenied?: (user: User) => void;
}

/** The reason for a denial. `loading` means that the node has not loaded the ACL users yet. */
export type Refusal = "unauthenticated" | "loading" | "command" | "key" | "channel";

/** Returns the reason why the command is denied, or undefined if it is allowed. */
export function refusalOf(
  node: NodeApi,
  access: Access,
  requester: Requester,
  spec: CommandSpec,
  args: readonly Uint8Array[],
): Refusal | undefined {
  const user = userFor(node, access, requester, spec, args);
  return typeof user === "string" ? user : undefined;
}

/** Returns the user who runs the command, or the reason for a denial. As with RESP, denials are recorded in ACL LOG. */
export function userFor(
  node: NodeApi,
  access: Access,
  requester: Requester,
  spec: CommandSpec,
  args: readonly Uint8Array[],
): User | Refusal {
  const user = authenticate(node, access, requester);
  if (typeof user === "string" || user.unrestricted) return user;
  const denial = denialOf(user, spec, args);
  if (denial === undefined) return user;
  logDenial(access, requester, denial.reason, denial.object, user.name);
  requester.onDenied?.(user);
  return denial.reason;
}

/**
 * Returns the reason why authentication fails, if it does. Like `refusalOf`, this function records a wrong password, so
 * call only one of them.
 */
export function authRefusalOf(
  node: NodeApi,
  access: Access,
  requester: Requester,
): "unauthenticated" | "loading" | undefined {
  const user = authenticate(node, access, requester);
  return typeof user === "string" ? user : undefined;
}

function authenticate(node: NodeApi, access: Access, requester: Requester): User | "unauthenticated" | "loading" {
  const { authorization, address, protocol } = requester;
  const user = userOf(access, requester);
  if (user !== undefined) return user;
  if (authorization === undefined) return access.isAnonymousAccessUnknown ? "loading" : "unauthenticated";
  // The node's copy of the users may be outdated, so the password is not reported as wrong.
  if (!access.areUsersLoaded) return "loading";
  const name = nameOf(authorization);
  const host = address.replace(/:\d+$/, "");
  logDenial(access, requester, "auth", protocol, name);
  node.warnRateLimited(`auth ${host}`, "a client offered a wrong password", { address: host, user: name, protocol });
  return "unauthenticated";
}

type Reason = Parameters<Access["log"]["add"]>[0]["reason"];

function logDenial(
  access: Access,
  { address, protocol }: Requester,
  reason: Reason,
  object: string,
  userName: string,
): void {
  const client = `${protocol} addr=${address}`;
  access.log.add({ reason, context: "toplevel", object, userName, client }, Date.now());
}

/** Returns undefined if authentication fails. */
function userOf(access: Access, { authorization, protocol }: Requester): User | undefined {
  // HTTP uses the last known default user, because a node's status is needed most when the node cannot reach its peers.
  if (authorization === undefined) return protocol === "HTTP" ? access.lastKnownAnonymousUser : access.anonymousUser;
  const encoded = BASIC.exec(authorization)?.[1];
  const decoded = encoded === undefined ? undefined : Buffer.from(encoded, "base64");
  const colon = decoded?.indexOf(":") ?? -1;
  if (decoded === undefined || colon < 0) return undefined;
  return access.authenticate(decoded.subarray(0, colon), decoded.subarray(colon + 1));
}

/** Returns the user name from the header, for the log. It never includes the password. */
function nameOf(authorization: string): string {
  const encoded = BASIC.exec(authorization)?.[1] ?? "";
  return Buffer.from(encoded, "base64").toString("utf8").split(":", 1)[0]?.slice(0, NAME_SHOWN_CHARACTERS) ?? "";
}

const NAME_SHOWN_CHARACTERS = 64;
