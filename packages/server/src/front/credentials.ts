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
export type Refusal = "unauthenticated" | "loading" | "command" | "key" | "channel" | "database";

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
  // `authRefusalOf` has already seen a gRPC call.
  if (requester.protocol !== "gRPC") reportLogin(access, requester, user);
  if (typeof user === "string" || user.unrestricted) return user;
  const denial = denialOf(user, spec, args);
  if (denial === undefined) return user;
  const { reason, object } = denial;
  access.log.add({ reason, context: "toplevel", object, userName: user.name, client: describe(requester) }, Date.now());
  requester.onDenied?.(user);
  return reason;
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
  reportLogin(access, requester, user);
  return typeof user === "string" ? user : undefined;
}

function reportLogin(access: Access, { authorization, address, protocol }: Requester, user: User | Refusal): void {
  if (authorization !== undefined && typeof user !== "string") access.onLogin?.({ user: user.name, address, protocol });
}

function authenticate(node: NodeApi, access: Access, requester: Requester): User | "unauthenticated" | "loading" {
  const { authorization, address, protocol } = requester;
  const user = userOf(access, requester);
  if (user !== undefined) return user;
  if (authorization === undefined) return access.isAnonymousAccessUnknown ? "loading" : "unauthenticated";
  // The node's copy of the users may be outdated, so the password is not reported as wrong.
  if (!access.areUsersLoaded) return "loading";
  access.failedLogins.report(node, {
    name: credentialsIn(authorization)?.name,
    address,
    protocol,
    object: protocol,
    client: describe(requester),
    wallMs: Date.now(),
  });
  return "unauthenticated";
}

const describe = ({ address, protocol }: Requester): string => `${protocol} addr=${address}`;

/** Returns undefined if authentication fails. */
function userOf(access: Access, { authorization, protocol }: Requester): User | undefined {
  // HTTP uses the last known default user, because a node's status is needed most when the node cannot reach its peers.
  if (authorization === undefined) return protocol === "HTTP" ? access.lastKnownAnonymousUser : access.anonymousUser;
  const credentials = credentialsIn(authorization);
  return credentials && access.authenticate(credentials.name, credentials.password);
}

/** Returns the hash of the header's password, as a user's rules store it. */
export function passwordHashIn(authorization: string | undefined, { secrets }: Access): string | undefined {
  const credentials = authorization === undefined ? undefined : credentialsIn(authorization);
  return credentials && secrets.sha256Hex(credentials.password);
}

/** Returns undefined if the header is malformed. */
function credentialsIn(authorization: string): { readonly name: Buffer; readonly password: Buffer } | undefined {
  const decoded = Buffer.from(BASIC.exec(authorization)?.[1] ?? "", "base64");
  const colon = decoded.indexOf(":");
  return colon < 0 ? undefined : { name: decoded.subarray(0, colon), password: decoded.subarray(colon + 1) };
}
