/**
 * The proxy's replies to SENTINEL. It presents itself as the only sentinel, and as a master without replicas, because a
 * client that learned of a node would bypass the proxy. The replies need no login, since they repeat only the address
 * that the client has just used.
 */

import { latin1 } from "../../base/index.ts";
import {
  array,
  bulkText,
  type CommandSpec,
  err,
  mapOf,
  NIL_ARRAY,
  PRIMARY_NAME,
  type Reply,
} from "../../execution/commands/index.ts";
import { ReplyWriter, type RespVersion } from "../../execution/resp/index.ts";
import type { Frame } from "./frames.ts";
import type { Address } from "./link.ts";

/** The proxy, as one client reaches it. */
export interface Endpoint extends Address {
  /** It has the form of a `run_id`. */
  readonly id: string;
}

type Answer = (self: Endpoint) => Reply;

const NO_SUCH_PRIMARY = err(`No such master with that name. The name of a sherd cluster is ${PRIMARY_NAME}.`);
const NO_ADDRESS = err("a Unix socket has no address for Sentinel clients. Configure the client for a single server");

const address: Answer = ({ host, port }) => array([bulkText(host), bulkText(`${port}`)]);

const master: Answer = ({ host, port, id }) => {
  const names = { name: PRIMARY_NAME, ip: host, port, runid: id, flags: "master", "role-reported": "master" };
  const counts = { "config-epoch": 0, "num-slaves": 0, "num-other-sentinels": 0, quorum: 1 };
  return mapOf(Object.entries({ ...names, ...counts }).map(([field, value]) => [field, bulkText(`${value}`)]));
};

const masters: Answer = (self) => array([master(self)]);
const none: Answer = () => array([]);

const ANSWERS: Readonly<Record<string, Answer>> = {
  "sentinel|ckquorum": () => ({ type: "simple", text: "OK 1 usable Sentinels. The proxy needs no failover" }),
  "sentinel|get-master-addr-by-name": address,
  "sentinel|get-primary-addr-by-name": address,
  "sentinel|master": master,
  "sentinel|masters": masters,
  "sentinel|myid": ({ id }) => bulkText(id),
  "sentinel|primaries": masters,
  "sentinel|primary": master,
  "sentinel|replicas": none,
  "sentinel|sentinels": none,
  "sentinel|slaves": none,
};

/** Whether the proxy answers this subcommand itself. */
export const isSentinelQuery = ({ name }: CommandSpec): boolean => Object.hasOwn(ANSWERS, name);

/** `args` begin with the subcommand, and fit its arity. `self` is undefined for a client of a Unix socket. */
export function sentinelReply(
  spec: CommandSpec,
  [, name]: readonly Uint8Array[],
  self: Endpoint | undefined,
  resp: RespVersion,
): Frame {
  const answer = ANSWERS[spec.name] as Answer;
  const isKnown = name === undefined || (name.length === PRIMARY_NAME.length && latin1(name) === PRIMARY_NAME);
  const unknown = answer === address ? NIL_ARRAY : NO_SUCH_PRIMARY;
  const writer = new ReplyWriter();
  writer.resp = resp;
  writer.reply(self === undefined ? NO_ADDRESS : isKnown ? answer(self) : unknown);
  const frame = new Uint8Array(writer.length);
  writer.moveTo(frame, 0);
  return frame;
}
