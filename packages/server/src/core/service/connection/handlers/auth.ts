import { latin1Bytes } from "../../../base/index.ts";
import { DEFAULT_USER, databasesOf, type User } from "../../../execution/acl/index.ts";
import {
  bulkText,
  type ErrorReply,
  err,
  errorReply,
  integer,
  mapOf,
  type NodeHandlers,
  OK,
  parseInt64,
  quoted,
  REDACTED,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../../execution/commands/index.ts";
import { originalIdOf } from "../../../replication/cluster/index.ts";
import { MODULE_LIST, modeFor, REDIS_COMPATIBLE_VERSION, seesReplica } from "../../admin/index.ts";
import { authenticate, isDiscoveryOpen } from "../checks/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { NAME_CHARACTERS, nameFrom } from "./client-name.ts";

const NO_PASSWORD = err(
  "AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
);
const HELLO_UNAUTHENTICATED = errorReply(
  "NOAUTH",
  "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can " +
    "be used to authenticate the client and select the RESP protocol version at the same time",
);

const isError = (result: User | ErrorReply): result is ErrorReply => "kind" in result;

function hello(args: readonly Uint8Array[], client: Client, shared: SharedState): Reply {
  let version = client.resp;
  let name: string | undefined;
  let withPorts = false;
  let { user, passwordHash } = client;
  const requested = args[0];
  if (requested !== undefined) {
    const number = parseInt64(requested);
    if (number === undefined) return err("Protocol version is not an integer or out of range");
    if (number !== 2n && number !== 3n) return errorReply("NOPROTO", "unsupported protocol version");
    version = number === 2n ? 2 : 3;
  }
  for (let at = 1; at < args.length; ) {
    const option = word(args[at] as Uint8Array);
    const first = args[at + 1];
    const second = args[at + 2];
    if (option === "auth" && first !== undefined && second !== undefined) {
      const result = authenticate(client, shared, first, second);
      if (isError(result)) return result;
      user = result;
      passwordHash = shared.access.secrets.sha256Hex(second);
      at += 3;
    } else if (option === "setname" && first !== undefined) {
      name = nameFrom(first);
      if (name === undefined) return NAME_CHARACTERS;
      at += 2;
    } else if (option === "withports") {
      withPorts = true;
      at += 1;
    } else {
      // Any other word may be a password.
      const shown = option === "auth" || option === "setname" ? quoted(args[at] as Uint8Array) : REDACTED;
      return err(`Syntax error in HELLO option '${shown}'`);
    }
  }
  // While the ACL users are loading, a client may already negotiate the protocol, as it may while Redis is loading.
  // So may a client of an open sentinel, because many use RESP3.
  const mayBeAnonymous = shared.access.isAnonymousAccessUnknown || (isDiscoveryOpen(client, shared) && !withPorts);
  if (user === undefined && !mayBeAnonymous) return HELLO_UNAUTHENTICATED;
  // The connection changes only after all arguments have been validated.
  changeUser(client, user);
  client.passwordHash = passwordHash;
  client.resp = version;
  if (withPorts) client.knowsSherd = true;
  if (name !== undefined) client.name = name;
  const fields: [string, Reply][] = [
    ["server", bulkText("redis")],
    ["version", bulkText(REDIS_COMPATIBLE_VERSION)],
    ["proto", integer(version)],
    ["id", integer(client.publicId)],
    ["mode", bulkText(modeFor(client, shared.serverInfo))],
    ["role", bulkText(seesReplica(client, shared) ? "replica" : "master")],
    ["modules", MODULE_LIST],
  ];
  // The fields that Redis does not have come last, for clients that read fields by position.
  fields.push(["sherd_version", bulkText(shared.serverInfo.version)]);
  const zone = shared.node.map.nodes.get(shared.node.id)?.zone;
  if (zone !== undefined) fields.push(["availability_zone", bulkText(zone)]);
  return mapOf(withPorts ? [...fields, ...portFields(shared)] : fields);
}

/** Lets a client find the node's other ports. A node that is still joining has no addresses in its map. */
function portFields({ node, serverInfo }: SharedState): [string, Reply][] {
  const addresses = node.map.nodes.get(node.id)?.addresses;
  if (addresses === undefined) return [];
  return [
    ["node_id", bulkText(node.id)],
    ["host", bulkText(addresses.host)],
    ["resp_port", integer(addresses.respPort)],
    ["cluster_port", integer(addresses.clusterPort)],
    ["grpc_port", integer(addresses.grpcPort)],
    ["http_port", integer(addresses.httpPort)],
    ["resp_port_mode", bulkText(serverInfo.respPortMode ?? "cluster")],
    ["cluster_id", bulkText(originalIdOf(node.map))],
  ];
}

function changeUser(client: Client, user: User | undefined): void {
  const hasOtherDatabases = databasesOf(user) !== databasesOf(client.user);
  client.user = user;
  if (hasOtherDatabases) client.tracker?.onOtherDatabases();
}

function auth(args: readonly Uint8Array[], client: Client, shared: SharedState): Reply {
  if (args.length > 2) return SYNTAX_ERROR;
  const { access } = shared;
  const [first, second] = args as [Uint8Array, Uint8Array | undefined];
  // A client that uses the one-argument form expects the default user to have a password.
  if (second === undefined && access.areUsersLoaded && access.users.get(DEFAULT_USER)?.nopass === true)
    return NO_PASSWORD;
  const name = second === undefined ? latin1Bytes(DEFAULT_USER) : first;
  const result = authenticate(client, shared, name, second ?? first);
  if (isError(result)) return result;
  changeUser(client, result);
  client.passwordHash = access.secrets.sha256Hex(second ?? first);
  return OK;
}

export const authHandlers = (shared: SharedState): NodeHandlers<Client> => ({
  auth: (args, client) => auth(args, client, shared),
  hello: (args, client) => hello(args, client, shared),
});
