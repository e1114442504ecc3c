import type { GroupId } from "sherd/core/base";

/** What a Raft message claims to be durable on its sender. */
export interface Claim {
  readonly group: GroupId;
  readonly kind: "appended" | "voted";
  readonly to: number;
  readonly term: number;
  /** The index of the last acknowledged entry. */
  readonly index: number;
}

/** The message tag. The layout is u8 tag, u32 group, eraftpb.Message (docs/formats/messages.md). */
const RAFT = 1;
const MESSAGE_AT = 5;
/** Message types and, in `FIELD`, field numbers from eraftpb.proto. */
const CLAIMS: Readonly<Record<number, Claim["kind"]>> = { 4: "appended", 6: "voted" };
const FIELD = { type: 1, to: 2, term: 4, index: 6, reject: 10 } as const;
const BYTES = 2;

const groupOf = (message: Uint8Array): GroupId =>
  new DataView(message.buffer, message.byteOffset).getUint32(1, true) as GroupId;

/** Returns undefined unless this is a Raft message. */
export function termOf(message: Uint8Array): Pick<Claim, "group" | "term"> | undefined {
  if (message[0] !== RAFT) return undefined;
  return { group: groupOf(message), term: numbersOf(message.subarray(MESSAGE_AT))[FIELD.term] ?? 0 };
}

/** Returns undefined if the message neither acknowledges entries nor grants a vote. */
export function claimOf(message: Uint8Array): Claim | undefined {
  if (message[0] !== RAFT) return undefined;
  const fields = numbersOf(message.subarray(MESSAGE_AT));
  const field = (name: keyof typeof FIELD): number => fields[FIELD[name]] ?? 0;
  const kind = CLAIMS[field("type")];
  if (kind === undefined || field("reject") !== 0) return undefined;
  return { group: groupOf(message), kind, to: field("to"), term: field("term"), index: field("index") };
}

/** Decodes the varint fields of a protobuf message, indexed by field number. */
function numbersOf(bytes: Uint8Array): number[] {
  const fields: number[] = [];
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = bytes[at] as number;
      at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  };
  while (at < bytes.length) {
    const tag = varint();
    const value = varint();
    if ((tag & 7) === BYTES) at += value;
    else fields[tag >>> 3] = value;
  }
  return fields;
}
