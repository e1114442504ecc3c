import {
  assert,
  type BootCounter,
  ByteReader,
  ByteWriter,
  bootCounter,
  type ClusterId,
  clusterId,
  type DirectoryId,
  directoryId,
  type ErrorCode,
  type Level,
  NODE_HOST_BYTES_MAX,
  NODES_MAX,
  type NodeId,
  nodeId,
  ShortInput,
  utf8,
  utf8Bytes,
} from "../base/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { type Starts, startsFromText, startsToText } from "./starts.ts";

/** Maximum length of a node's name in UTF-8 bytes: peer frames store the length in one byte. */
const NODE_NAME_BYTES_MAX = 255;

/** The only error that the decoders of the peer protocol (docs/formats/peer.md) throw. Their input is untrusted. */
export class MalformedPeerBytes extends Error {
  override readonly name = "MalformedPeerBytes";
}

/**
 * Nodes with different protocol versions refuse to connect, so raising this number rules out a rolling upgrade:
 * introduce new frames, messages and entry semantics with a format level instead. The layout of the preamble never
 * changes, so any two versions can detect a mismatch.
 */
export const PEER_PROTOCOL_VERSION = 2;
const MAGIC: Uint8Array = utf8Bytes("SHERDPR\n");
export const PREAMBLE_BYTES: number = MAGIC.length + 4;

/** Frame kinds: the first byte of a frame's body. */
export const FRAME_HELLO = 1;
export const FRAME_REFUSE = 2;
export const FRAME_MESSAGES = 3;
export const FRAME_GOSSIP = 4;
export const FRAME_PING = 5;
export const FRAME_PONG = 6;
export const FRAME_JOIN_REQUEST = 7;
export const FRAME_JOIN_REPLY = 8;
export const FRAME_BUSY = 9;
export const FRAME_ROUTES = 10;
export const FRAME_RELAY_REQUEST = 11;
export const FRAME_FRAGMENT = 12;
export const FRAME_ACK = 13;
export const FRAME_CHALLENGE = 14;
export const FRAME_SIGNED = 15;

/** The first frame that each side of a connection sends. */
export interface Hello {
  readonly cluster: ClusterId;
  /** The node that the dialer expects to reach. Undefined when it dials a seed, where any node may reply. */
  readonly expected: NodeId | undefined;
  readonly sender: NodeInfo & { readonly directory: DirectoryId };
  /** All other nodes that the sender knows. */
  readonly gossip: readonly NodeInfo[];
  /** Undefined if the sender predates format levels (release 0.1.0), and so supports only level 1. */
  readonly levels: HelloLevels | undefined;
}

/** The highest format level that the sender supports, and the lowest that it requires of its peers. */
interface HelloLevels {
  readonly newest: Level;
  readonly minPeerLevel: Level;
  /** True if enough peers know the sender's directory id, so its replicas may have voted or acknowledged entries. */
  readonly isBootstrapped: boolean;
  /** Missing if the sender lacks the rule `identifiesStarts`. */
  readonly starts?: Starts;
}

export interface Refusal {
  readonly code: ErrorCode;
  /** The cluster of the refusing node. A refusal from another cluster never shuts this node down. */
  readonly cluster: ClusterId;
  readonly node: NodeId;
  readonly detail: string;
}

const REFUSAL_CODES: readonly ErrorCode[] = [
  "SHERD_PEER_OTHER_CLUSTER",
  "SHERD_DATA_EMPTIED",
  "SHERD_DATA_OLDER_COPY",
  "SHERD_PEER_SAME_ID",
  "SHERD_LEVEL_TOO_LOW",
  "SHERD_NODE_REMOVED",
  "SHERD_DATA_OUTLIVED",
  "SHERD_PEER_SECRET",
  "SHERD_DATA_COPIED",
];
/** A node that is refused with one of these codes must shut down. */
export const FATAL_REFUSALS: ReadonlySet<ErrorCode> = new Set([
  "SHERD_DATA_EMPTIED",
  "SHERD_DATA_OLDER_COPY",
  "SHERD_LEVEL_TOO_LOW",
  "SHERD_NODE_REMOVED",
  "SHERD_DATA_OUTLIVED",
  "SHERD_DATA_COPIED",
]);

const DETAIL_BYTES_MAX = 1_024;

const ID_BYTES = 20;
const HEX = "0123456789abcdef";
const NO_ID: Uint8Array = new Uint8Array(ID_BYTES);

export function writeId(out: ByteWriter, hex: string): void {
  assert(hex.length === ID_BYTES * 2, "an id is 40 hex digits");
  for (let i = 0; i < hex.length; i += 2) out.u8(Number.parseInt(hex.slice(i, i + 2), 16));
}

export function readId(input: ByteReader): string {
  let hex = "";
  for (const byte of input.take(ID_BYTES)) hex += (HEX[byte >> 4] as string) + (HEX[byte & 15] as string);
  return hex;
}

function readOptionalId(input: ByteReader): string | undefined {
  const id = readId(input);
  return /^0+$/.test(id) ? undefined : id;
}

export function writeShortText(out: ByteWriter, text: string, bytesMax: number): void {
  const bytes = utf8Bytes(text);
  assert(bytes.length <= bytesMax, "a node's name and host fit their length byte");
  out.u8(bytes.length);
  out.bytes(bytes);
}

/** Reads a boot counter. A number beyond the safe integers is a malformed frame. */
function readCounter(input: ByteReader): BootCounter {
  const low = input.u32();
  const high = input.u32();
  if (high >= 0x20_0000) throw new MalformedPeerBytes("a boot counter is beyond 2^53");
  return bootCounter(high * 0x1_0000_0000 + low);
}

/** The characters of host names and IP addresses. No other text is ever passed to a resolver. */
const HOST = /^[0-9A-Za-z._:%-]*$/;

export const isHost = (text: string): boolean => HOST.test(text) && text.length <= NODE_HOST_BYTES_MAX;

export const isName = (text: string): boolean => utf8Bytes(text).length <= NODE_NAME_BYTES_MAX;

function writeNode(out: ByteWriter, node: NodeInfo): void {
  writeId(out, node.id);
  if (node.directory === undefined) out.bytes(NO_ID);
  else writeId(out, node.directory);
  out.u64(node.bootCounter);
  writeShortText(out, node.name, NODE_NAME_BYTES_MAX);
  const { host, peerPort, respPort, clusterPort, grpcPort, httpPort } = node.addresses;
  writeShortText(out, host, NODE_HOST_BYTES_MAX);
  for (const port of [peerPort, respPort, clusterPort, grpcPort, httpPort]) out.u16(port);
}

function readNode(input: ByteReader): NodeInfo {
  const id = nodeId(readId(input));
  const directory = readOptionalId(input);
  const counter = readCounter(input);
  const name = utf8(input.take(input.u8()));
  // Decoding replaces an invalid byte with a character of three bytes, so the name may no longer fit when it is saved.
  if (!isName(name)) throw new MalformedPeerBytes("a name that is not valid UTF-8");
  const host = utf8(input.take(input.u8()));
  if (!isHost(host)) throw new MalformedPeerBytes("a host that is neither a name nor an IP address");
  const addresses = {
    host,
    peerPort: input.u16(),
    respPort: input.u16(),
    clusterPort: input.u16(),
    grpcPort: input.u16(),
    httpPort: input.u16(),
  };
  return {
    id,
    name,
    addresses,
    bootCounter: counter,
    directory: directory === undefined ? undefined : directoryId(directory),
  };
}

export function writeNodes(out: ByteWriter, nodes: readonly NodeInfo[]): void {
  assert(nodes.length <= NODES_MAX, "a node knows a bounded number of others");
  out.u16(nodes.length);
  for (const node of nodes) out.bytes(encodingOf(node));
}

/** Every handshake lists all nodes, so a start would otherwise encode each node twice for every peer. */
const encodings = new WeakMap<NodeInfo, Uint8Array>();

function encodingOf(node: NodeInfo): Uint8Array {
  let bytes = encodings.get(node);
  if (bytes === undefined) {
    const out = new ByteWriter(128);
    writeNode(out, node);
    bytes = out.copy();
    encodings.set(node, bytes);
  }
  return bytes;
}

export function readNodes(input: ByteReader): NodeInfo[] {
  const count = input.u16();
  if (count > NODES_MAX) throw new MalformedPeerBytes(`${count} nodes, more than ${NODES_MAX}`);
  const nodes: NodeInfo[] = [];
  for (let i = 0; i < count; i += 1) nodes.push(readNode(input));
  return nodes;
}

/** Runs `read` over the entire input. Both truncated fields and trailing bytes throw `MalformedPeerBytes`. */
export function readWhole<T>(bytes: Uint8Array, read: (input: ByteReader) => T): T {
  const input = new ByteReader(bytes);
  try {
    const value = read(input);
    if (input.remaining > 0) throw new MalformedPeerBytes(`${input.remaining} bytes too many`);
    return value;
  } catch (error) {
    if (error instanceof ShortInput) throw new MalformedPeerBytes(error.message);
    throw error;
  }
}

export function writePreamble(out: ByteWriter): void {
  out.bytes(MAGIC);
  out.u32(PEER_PROTOCOL_VERSION);
}

/** Returns the protocol version, or undefined if the peer does not speak sherd's peer protocol. */
export function readPreamble(bytes: Uint8Array): number | undefined {
  for (let i = 0; i < MAGIC.length; i += 1) if (bytes[i] !== MAGIC[i]) return undefined;
  return new ByteReader(bytes, MAGIC.length).u32();
}

/**
 * The hello of release 0.1.0 has no room for new fields, so the format levels are disguised as one more gossip record.
 * The record describes the sender with boot counter 0, which that release ignores as outdated. Two port fields hold the
 * levels, and a third holds the bootstrap flag. The name holds the ids of the sender's starts.
 */
function levelsAsNode({ id }: NodeInfo, { newest, minPeerLevel, isBootstrapped, starts = [] }: HelloLevels): NodeInfo {
  const ports = {
    peerPort: newest,
    respPort: minPeerLevel,
    clusterPort: Number(isBootstrapped),
    grpcPort: 0,
    httpPort: 0,
  };
  const addresses = { host: "", ...ports };
  return { id, name: startsToText(starts), addresses, bootCounter: bootCounter(0), directory: undefined };
}

export function writeHello(out: ByteWriter, hello: Hello): void {
  out.u8(FRAME_HELLO);
  writeId(out, hello.cluster);
  if (hello.expected === undefined) out.bytes(NO_ID);
  else writeId(out, hello.expected);
  writeNode(out, hello.sender);
  // If the list is full, the last node is dropped to fit the levels. If that node is a member, the cluster map lists
  // it.
  const levels = hello.levels === undefined ? [] : [levelsAsNode(hello.sender, hello.levels)];
  writeNodes(out, [...hello.gossip.slice(0, NODES_MAX - levels.length), ...levels]);
}

/** `body` excludes the frame kind, here and in all decoders below. */
export function readHello(body: Uint8Array): Hello {
  return readWhole(body, (input) => {
    const cluster = clusterId(readId(input));
    const expected = readOptionalId(input);
    const sender = readNode(input);
    const { directory } = sender;
    if (directory === undefined) throw new MalformedPeerBytes("a hello without a directory id");
    const nodes = readNodes(input);
    const record = nodes.find(({ id, bootCounter: boot }) => id === sender.id && boot === 0);
    const levels = record?.addresses;
    const starts = startsFromText(record?.name ?? "");
    return {
      cluster,
      expected: expected === undefined ? undefined : nodeId(expected),
      sender: { ...sender, directory },
      gossip: nodes.filter(({ id }) => id !== sender.id),
      levels: levels && {
        newest: levels.peerPort,
        minPeerLevel: levels.respPort,
        isBootstrapped: levels.clusterPort === 1,
        ...(starts.length > 0 && { starts }),
      },
    };
  });
}

export function writeRefusal(out: ByteWriter, refusal: Refusal): void {
  const reason = REFUSAL_CODES.indexOf(refusal.code);
  assert(reason >= 0, "a refusal has one of the refusal codes");
  out.u8(FRAME_REFUSE);
  out.u8(reason + 1);
  writeId(out, refusal.cluster);
  writeId(out, refusal.node);
  const detail = utf8Bytes(refusal.detail).subarray(0, DETAIL_BYTES_MAX);
  out.block(detail);
}

export function readRefusal(body: Uint8Array): Refusal {
  return readWhole(body, (input) => {
    const code = REFUSAL_CODES[input.u8() - 1];
    if (code === undefined) throw new MalformedPeerBytes("an unknown reason of refusal");
    return { code, cluster: clusterId(readId(input)), node: nodeId(readId(input)), detail: utf8(input.block()) };
  });
}

export function readGossip(body: Uint8Array): NodeInfo[] {
  return readWhole(body, readNodes);
}

export const PING_BODY: Uint8Array = new Uint8Array([FRAME_PING]);
export const PONG_BODY: Uint8Array = new Uint8Array([FRAME_PONG]);
